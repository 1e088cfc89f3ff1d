package proxy_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/proxy"
)

// FuzzServeConn feeds bytes to a connection from its start, through each dialect. Whatever they are, the
// server must neither panic nor hang, and must end when the client has gone.
func FuzzServeConn(f *testing.F) {
	files, _ := filepath.Glob("testdata/captures/*.client.bin")
	for i, file := range files {
		if b, err := os.ReadFile(file); err == nil && i%6 == 0 {
			f.Add(b, byte(i))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte, how byte) {
		set := newTables()
		fill(set)
		s := proxy.New(proxy.Config{Tables: set, WriteTimeout: time.Second})
		svc := &proxy.Service{Name: "proxywrite", Write: how&1 != 0, Announce: how&2 != 0, Postfix311: how&4 != 0, SMTPUTF8: how&8 != 0}
		svc.Approve(proxy.ParseApproval(approved))
		if how&16 != 0 {
			svc.Approve(proxy.ApproveAllRaft())
		}
		ln, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			s.Serve(ctx, ln, svc)
		}()
		client, err := net.Dial("unix", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			client.Write(b)
			client.(*net.UnixConn).CloseWrite()
		}()
		defer client.Close()
		buf := make([]byte, 4096)
		for {
			if _, err := client.Read(buf); err != nil {
				break
			}
		}
		cancel()
		select {
		case <-ended:
		case <-time.After(testkit.Patience):
			t.Fatal("the server does not end")
		}
	})
}

func FuzzParseApproval(f *testing.F) {
	f.Add("proxy:raft:a, {proxy:raft:b x} unionmap:{proxy:raft:c, pipemap:{proxy:x:y}}")
	f.Fuzz(func(t *testing.T, list string) {
		for _, table := range proxy.ParseApproval(list).Tables() {
			if len(table) == 0 {
				t.Error("an empty table is approved")
			}
		}
	})
}
