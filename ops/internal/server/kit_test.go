package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/feature/stale/staleness"
	"postraft/ops/internal/opstest"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/internal/service"
	"postraft/ops/internal/task"
	"postraft/ops/sourcesync"
	"postraft/ops/tables"
)

// serverOptions are what a test can change about a server and its service.
type serverOptions struct {
	Logger    *slog.Logger
	Status    func() api.Status
	Sources   []sourcesync.Table
	Postfix   *mta.Host
	Mirrors   func() map[string]string
	MaxUpload int64
	Silence   time.Duration
	Requests  auth.RequestLimits
	Proxy     *ProxyLogin
	Staleness *staleness.Guard
	Adopted   service.AdoptedFiles
}

// A localClient is a client on the admin socket.
type localClient struct {
	*client.Client
	path string
}

// serverConfig returns the configuration of a server for a node. edit may be nil.
func serverConfig(t testing.TB, n tables.Node, edit func(*serverOptions)) Config {
	opts := serverOptions{Logger: slog.New(slog.DiscardHandler)}
	if edit != nil {
		edit(&opts)
	}
	sources := sourcesync.New(sourcesync.Config{Tables: opts.Sources, Logger: opts.Logger, Warnings: &task.Warnings{Logger: opts.Logger}})
	return Config{
		SocketPath: filepath.Join(opstest.ShortDir(t), api.AdminSocket),
		Logger:     opts.Logger,
		MaxUpload:  opts.MaxUpload,
		Proxy:      opts.Proxy,
		Silence:    opts.Silence,
		Service: service.New(service.Config{
			Node:    n.Node,
			Sources: sources,
			Logger:  opts.Logger,
			Status:  opts.Status,
			Postfix: opts.Postfix,
			Mirrors: opts.Mirrors,

			RequestLimits: opts.Requests,
			Staleness:     opts.Staleness,
			Adopted:       opts.Adopted,
		}),
	}
}

// serveLocal starts a server for a node and returns a client of it.
func serveLocal(t *testing.T, n tables.Node, edit func(*serverOptions)) *localClient {
	t.Helper()
	return serveWith(t, n, nil, edit)
}

// serveWith also serves other hosts, if remote is not nil.
func serveWith(t testing.TB, n tables.Node, remote net.Listener, edit func(*serverOptions)) *localClient {
	t.Helper()
	config := serverConfig(t, n, edit)
	s := listenValidated(t, config)
	var localErr, remoteErr error
	var serving sync.WaitGroup
	serving.Go(func() { localErr = s.Serve() })
	if remote != nil {
		serving.Go(func() { remoteErr = s.ServeRemote(remote) })
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
		serving.Wait()
		if err := errors.Join(localErr, remoteErr); err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	return &localClient{Client: client.New(config.SocketPath, 10*time.Second), path: config.SocketPath}
}

// raw returns a script that sends plain HTTP requests to the admin socket.
func (c *localClient) raw(t *testing.T) *remote {
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("unix", c.path)
		},
	}
	return &remote{t: t, url: "http://agent", http: &http.Client{Transport: transport}}
}

// cutting returns a client of the same agent, whose connections break after so many bytes of a reply.
func cutting(t *testing.T, c *localClient, after int64) *localClient {
	t.Helper()
	path := filepath.Join(opstest.ShortDir(t), "cut")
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
	return &localClient{Client: client.New(path, 10*time.Second), path: path}
}

// entryPath returns the path of an entry in the API.
func entryPath(table, key string) string {
	return "/v1/tables/" + table + "/entries/" + strings.ReplaceAll(url.PathEscape(key), ".", "%2E")
}

// A heldDisk makes a node's writes wait from hold until release.
type heldDisk struct {
	held     atomic.Bool
	reached  chan struct{} // has an element once a write waits
	released chan struct{}
	release  func()
}

func newHeldDisk(t *testing.T) *heldDisk {
	d := &heldDisk{reached: make(chan struct{}, 1), released: make(chan struct{})}
	d.release = sync.OnceFunc(func() { close(d.released) })
	context.AfterFunc(t.Context(), d.release)
	return d
}

func (d *heldDisk) hold() {
	d.held.Store(true)
}

func (d *heldDisk) install(cfg *cluster.Config) {
	cfg.LogFault = func() error {
		if d.held.Swap(false) {
			d.reached <- struct{}{}
			<-d.released
		}
		return nil
	}
}
