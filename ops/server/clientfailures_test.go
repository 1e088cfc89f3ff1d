package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/tables"
)

// TestClient_AgentRestarts ensures that a request waits for an agent that was there a moment ago, and that a write is sent again
// only if the agent has not taken it.
func TestClient_AgentRestarts(t *testing.T) {
	t.Parallel()
	c := serveLocal(t, opstest.NewNode(t, nil), nil)
	path := filepath.Join(hosttest.ShortDir(t), "admin.sock")
	// stopping accepts one connection and closes it after it has read this much. Then the socket is gone, until another agent
	// has started.
	stopping := func(read func(net.Conn)) {
		ln, err := net.Listen("unix", path)
		if err != nil {
			t.Error(err)
			return
		}
		conn, err := ln.Accept()
		ln.Close()
		if err != nil {
			t.Error(err)
			return
		}
		read(conn)
		conn.Close()
		time.Sleep(100 * time.Millisecond)
		if err := os.Symlink(c.path, path); err != nil {
			t.Error(err)
		}
	}
	header := func(conn net.Conn) { conn.Read(make([]byte, 4096)) }
	body := func(conn net.Conn) {
		header(conn)
		io.WriteString(conn, "HTTP/1.1 100 Continue\r\n\r\n")
		header(conn)
	}
	ctx := t.Context()
	put := func(c *client.Client) error { return c.Put(ctx, "t", []byte("k"), []byte("v"), false) }
	get := func(c *client.Client) error { _, err := c.Get(ctx, "t", []byte("a"), true, true); return err }
	for _, tt := range []struct {
		what    string
		read    func(net.Conn)
		request func(*client.Client) error
		unknown bool
	}{
		{"write that was not taken", header, put, false}, {"write that was taken", body, put, true},
		{"read that was taken", header, get, false},
	} {
		var agent sync.WaitGroup
		agent.Go(func() { stopping(tt.read) })
		err := tt.request(client.New(path, testkit.LongPatience))
		agent.Wait()
		var e *api.Error
		if unknown := errors.As(err, &e) && e.Kind == api.UnknownOutcome; unknown != tt.unknown || !unknown && err != nil {
			t.Errorf("%s: %v", tt.what, err)
		}
		os.Remove(path)
	}
}

// TestClient_NoAgent ensures that an agent that is not there, or not ours to ask, is told apart.
func TestClient_NoAgent(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chtimes(dir, time.Time{}, time.Now().Add(-time.Hour)); err != nil { // no agent was there lately
		t.Fatal(err)
	}
	var e *api.Error
	_, err := client.New(filepath.Join(dir, "none"), time.Minute).Status(t.Context())
	if !errors.As(err, &e) || e.Kind != api.NoAgent || e.Next == "" {
		t.Errorf("no socket: %#v", err)
	}
	path := filepath.Join(dir, "dead")
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	ln.(*net.UnixListener).SetUnlinkOnClose(false)
	ln.Close()
	if _, err := client.New(path, time.Second).Status(t.Context()); !errors.As(err, &e) || e.Kind != api.NoAgent {
		t.Errorf("dead socket: %#v", err)
	}
	config := serverConfig(t, tables.Node{}, nil)
	config.SocketPath = path
	s, err := Listen(config)
	if err != nil {
		t.Fatalf("listen in place of a dead agent: %v", err)
	}
	done := make(chan error)
	go func() { done <- s.Serve() }()
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode of the socket: %v %v, want 0600", info.Mode(), err)
	}
	if _, err := Listen(config); err == nil || !strings.Contains(err.Error(), "another process") {
		t.Errorf("second agent on one socket: %v", err)
	}
	s.Shutdown(t.Context())
	<-done
	if _, err := os.Lstat(path); err == nil {
		t.Error("the socket is still there after the end")
	}
}

// TestClient_Timeout ensures that a write without an end in time is reported by the agent as one of unknown
// outcome, and that an agent that says nothing at all does not hold the client, and gets nothing to carry out.
func TestClient_Timeout(t *testing.T) {
	t.Parallel()
	var e *api.Error
	// On a busy machine, the time may run out before the write is sent. Such an attempt does not count.
	for timeout := 50 * time.Millisecond; ; timeout *= 2 {
		disk := newHeldDisk(t)
		node := opstest.NewNode(t, disk.install)
		c := serveLocal(t, node, nil)
		disk.hold()
		err := c.WithTimeout(timeout).Put(t.Context(), "t", []byte("k"), []byte("v"), false)
		disk.release()
		if errors.As(err, &e) && e.Kind == api.UnknownOutcome {
			break
		}
		barrierErr := node.Barrier(t.Context())
		table, _ := node.FSM().State().Table("t")
		_, wasWritten := table.Get([]byte("k"))
		if err == nil || barrierErr != nil || wasWritten || timeout > testkit.Patience {
			t.Fatalf("slow agent: %#v; written: %t, %v", err, wasWritten, barrierErr)
		}
	}
	path := filepath.Join(t.TempDir(), "mute")
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	mute := client.New(path, 10*time.Millisecond)
	if err := mute.Put(t.Context(), "t", []byte("k"), []byte("v"), false); !errors.As(err, &e) ||
		e.Kind != api.Retry || !strings.Contains(e.Text, "did not respond") || !strings.Contains(e.Text, "nothing was changed") {
		t.Errorf("mute agent, write: %#v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := mute.Status(ctx); !errors.As(err, &e) || e.Kind != api.Retry || e.Text != "interrupted" {
		t.Errorf("interrupted: %#v", err)
	}
}

// TestServer_CutImport ensures that an upload that breaks off, at whatever point, never becomes an import.
func TestServer_CutImport(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	c := serveLocal(t, n, nil)
	var whole bytes.Buffer
	fsm.WriteChanges(&whole, fsm.Additions(func(yield func(k, v []byte) bool) {
		for i := range 50 {
			if !yield(fmt.Appendf(nil, "key%02d", i), []byte("value")) {
				return
			}
		}
	}))
	put := func(status int, text string, body []byte) {
		t.Helper()
		c.raw(t).wants(status, text, "PUT", "/v1/tables/t?force", string(body), "Content-Type", api.EntriesMediaType)
	}
	entries := func() int { return n.Status().Tables[0].Entries }
	for length := 0; length < whole.Len(); length += 7 {
		// A body that ends early and properly for HTTP: only the missing end of the stream tells.
		put(503, `"kind":"retry"`, whole.Bytes()[:length])
	}
	// A connection that breaks.
	conn, err := net.Dial("unix", c.path)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(conn, "PUT /v1/tables/t HTTP/1.1\r\nHost: agent\r\nContent-Type: %s\r\n", api.EntriesMediaType)
	fmt.Fprint(conn, "Transfer-Encoding: chunked\r\n\r\n4\r\n\x02k\x00\x02\r\n") // one chunk, and no last one
	conn.Close()
	if entries() != 3 {
		t.Errorf("a cut import has left %d entries", entries())
	}
	put(200, `"added":50`, whole.Bytes())
	if entries() != 50 {
		t.Errorf("the whole import has left %d entries", entries())
	}
}

// TestClient_CutDownload ensures that a stream of the agent that breaks off is an error, and that a failure of the caller's
// writer is not taken for that.
func TestClient_CutDownload(t *testing.T) {
	t.Parallel()
	c := serveLocal(t, opstest.NewNode(t, nil), nil)
	var e *api.Error
	if err := cutting(t, c, 250).SaveSnapshot(t.Context(), io.Discard); !errors.As(err, &e) || e.Kind != api.Retry {
		t.Errorf("cut snapshot: %v", err)
	}
	if err := c.SaveSnapshot(t.Context(), failingWriter{}); err == nil || err.Error() != "no space" {
		t.Errorf("full disk: %v", err)
	}
}

type failingWriter struct{}

func (failingWriter) Write([]byte) (int, error) { return 0, errors.New("no space") }
