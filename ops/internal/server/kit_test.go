package ops

import (
	"context"
	"io"
	"iter"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/ops/tables"
)

// newNode starts a cluster of one node. Its table t has the entries a=1, b=2 and ba=3.
func newNode(t *testing.T, edit func(*cluster.Config)) tables.Node {
	t.Helper()
	n := tables.Node{Node: clustertest.New(t, 1, edit).Nodes[0].Node}
	fill(t, n, pairs("a", "1", "b", "2", "ba", "3"))
	return n
}

// fill makes the table t equal to entries.
func fill(t *testing.T, n tables.Node, entries iter.Seq2[[]byte, []byte]) {
	t.Helper()
	if _, err := n.Import(t.Context(), "t", tables.ImportOptions{Force: true}, entries); err != nil {
		t.Fatal(err)
	}
}

func pairs(kv ...string) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		for i := 0; i < len(kv); i += 2 {
			if !yield([]byte(kv[i]), []byte(kv[i+1])) {
				return
			}
		}
	}
}

// serve starts a server for a node and returns a client of it.
func serve(t *testing.T, n tables.Node, edit func(*ServerConfig)) *Client {
	t.Helper()
	return serveWith(t, n, nil, edit)
}

// serveWith also serves other hosts, if remote is not nil.
func serveWith(t *testing.T, n tables.Node, remote net.Listener, edit func(*ServerConfig)) *Client {
	t.Helper()
	cfg := ServerConfig{Path: filepath.Join(shortDir(t), "admin.sock"), Node: n, Status: func() Status { return NewStatus(n) },
		Logger: slog.New(slog.DiscardHandler)}
	if edit != nil {
		edit(&cfg)
	}
	s, err := Listen(cfg)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 2)
	go func() { served <- s.Serve() }()
	if remote != nil {
		go func() { served <- s.ServeRemote(remote) }()
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
		if err := <-served; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	return NewClient(cfg.Path, 10*time.Second)
}

// shortDir returns a directory whose name leaves room for sockets, and which other users can enter.
func shortDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "ops")
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// cutting returns a client of the same agent, whose connections break after so many bytes of a reply.
func cutting(t *testing.T, c *Client, after int64) *Client {
	t.Helper()
	path := filepath.Join(shortDir(t), "cut")
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	var connections sync.WaitGroup
	connections.Go(func() {
		for {
			from, err := ln.Accept()
			if err != nil {
				return
			}
			connections.Go(func() {
				defer from.Close()
				to, err := net.Dial("unix", c.path)
				if err != nil {
					return
				}
				defer to.Close()
				connections.Go(func() { io.Copy(to, from) })
				io.CopyN(from, to, after)
			})
		}
	})
	t.Cleanup(func() {
		ln.Close()
		connections.Wait()
	})
	return NewClient(path, c.timeout)
}

// logLines is a log that is read while it is written.
type logLines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logLines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
