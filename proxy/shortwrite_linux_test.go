package proxy_test

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/proxy"
)

// A narrowListener gives its connections the smallest send buffer, which holds less than 8 KB on Linux.
type narrowListener struct {
	*net.UnixListener
}

// Accept implements net.Listener.
func (l narrowListener) Accept() (net.Conn, error) {
	conn, err := l.AcceptUnix()
	if err != nil {
		return nil, err
	}
	return conn, conn.SetWriteBuffer(1)
}

// serveNarrowly is like serve, with a narrowListener.
func serveNarrowly(t *testing.T) *harness {
	h := &harness{
		t:      t,
		path:   filepath.Join(t.TempDir(), "s"),
		svc:    &proxy.Service{Name: "proxymap"},
		tables: newTables(),
	}
	h.svc.Approve(proxy.ApproveAllRaft())
	h.server = proxy.New(proxy.Config{Tables: h.tables, NoEventLoop: noEventLoop()})
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: h.path, Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}

	var serving sync.WaitGroup
	serving.Go(func() { h.server.Serve(t.Context(), narrowListener{listener}, h.svc) })
	t.Cleanup(serving.Wait)
	return h
}

// TestEventLoop_ShortWrite ensures that a reply arrives complete, and before the next one, if the socket takes only a part of it.
func TestEventLoop_ShortWrite(t *testing.T) {
	// The value is small enough for the event loop, and too large for the socket. No part of it repeats.
	var value strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&value, "%04d ", i)
	}
	h := serveNarrowly(t)
	h.tables.set("t", table{entries: map[string]string{"a": "1", "long": value.String()}})
	slow := h.dialIntoLoop()
	other := h.dialIntoLoop()

	// The first byte proves that the write has begun, and reading it frees no buffer. The loop has one goroutine, so a reply to the
	// other client then proves that the write has returned.
	slow.send("request|lookup|table|raft:t|flags|0|key|long||")
	slow.SetReadDeadline(time.Now().Add(testkit.Patience))
	first := make([]byte, 1)
	if _, err := io.ReadFull(slow, first); err != nil {
		t.Fatal(err)
	}
	other.lookUpRepeatedly()

	slow.send(lookupA)
	if err := slow.Conn.(*net.UnixConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	rest, err := io.ReadAll(slow)
	if err != nil {
		t.Fatal(err)
	}
	got := strings.ReplaceAll(string(first)+string(rest), "\x00", "|")
	want := "status|0|value|" + value.String() + "||status|0|value|1||"
	if got != want {
		t.Errorf("got %d bytes that end in %q, want %d", len(got), got[max(0, len(got)-40):], len(want))
	}
}
