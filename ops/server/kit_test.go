package server

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict/base/testkit"
	"postraft/ops/adopt/adopted"
	"postraft/ops/api"
	"postraft/ops/bans"
	"postraft/ops/check/review"
	"postraft/ops/client"
	"postraft/ops/console"
	"postraft/ops/console/once"
	"postraft/ops/helpdesk"
	"postraft/ops/host/task"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/server/apiv1"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/source/sourcesync"
	"postraft/ops/staleness"
	"postraft/ops/tables"
	"postraft/ops/validation"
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
	Adopted   adopted.Tracker
}

// A localClient is a client on the admin socket.
type localClient struct {
	*client.Client // nil on the simulated clock, because it needs a real socket

	path     string
	dial     func(ctx context.Context, network, address string) (net.Conn, error)
	operator *service.Session // has the same rights, but needs no connection
}

// serverConfig returns the configuration of a server for a node. edit may be nil.
func serverConfig(t testing.TB, n tables.Node, edit func(*serverOptions)) Config {
	opts := serverOptions{Logger: slog.New(slog.DiscardHandler)}
	if edit != nil {
		edit(&opts)
	}
	sources := sourcesync.New(sourcesync.Config{Tables: opts.Sources, Logger: opts.Logger, Warnings: &task.Warnings{Logger: opts.Logger}})
	postfix := cmp.Or(opts.Postfix, &mta.Host{})
	relays := site.New(site.Config{Node: n.Node, Postfix: postfix, Mirrors: opts.Mirrors})
	migrations := adopted.Reporter{Tracker: opts.Adopted}
	reviewer := review.New(review.Config{
		Node:      n,
		Site:      relays,
		Postfix:   postfix,
		Logger:    opts.Logger,
		Staleness: opts.Staleness,
		Auditors:  []review.Auditor{migrations.Audit, helpdesk.AuditClosedMailboxes(relays)},
	})
	core := service.Config{
		Node:          n.Node,
		Sources:       sources,
		Relays:        relays,
		Logger:        opts.Logger,
		Status:        opts.Status,
		RequestLimits: opts.Requests,
		Advisers: []service.NewAdviser{
			service.WarnOfChangedTables(migrations.IgnoredChangeWarnings),
			reviewer.Advise,
			helpdesk.AdviseOnEffects(relays),
			helpdesk.AdviseOnClosedMailboxes(relays, opts.Logger),
			validation.Advise(relays),
		},
	}
	if opts.Staleness != nil {
		core.StaleTable = opts.Staleness.Of
	}
	svc := service.New(core)
	pages := console.Config{
		NodeName:              n.Node.Name,
		Logger:                opts.Logger,
		Relays:                relays,
		Reviewer:              reviewer,
		Forms:                 once.NewLedger(svc),
		IgnoredChangeWarnings: migrations.IgnoredChangeWarnings,
	}
	return Config{
		SocketPath: filepath.Join(hosttest.ShortDir(t), api.AdminSocket),
		Logger:     opts.Logger,
		MaxUpload:  opts.MaxUpload,
		Proxy:      opts.Proxy,
		Silence:    opts.Silence,
		Service:    svc,
		Endpoints:  featureEndpoints(relays, reviewer, migrations),
		Pages:      func(g *gate.Gate) http.Handler { return console.NewHandler(g, pages) },
	}
}

// featureEndpoints returns what the agent adds to the API. These tests cannot import the agent, because that imports this package.
func featureEndpoints(relays *site.Site, reviewer *review.Reviewer, migrations adopted.Reporter) []apiv1.Endpoints {
	noDelays := func(...string) []api.Warning { return nil }
	return []apiv1.Endpoints{
		reviewer.Endpoints(migrations.Warnings),
		helpdesk.Endpoints(relays),
		bans.Endpoints(nil, noDelays),
		migrations.Endpoints(),
	}
}

// apiPatterns returns the sorted patterns of all endpoints.
func apiPatterns() []string {
	return slices.Sorted(maps.Keys(apiv1.WithCore(featureEndpoints(nil, nil, adopted.Reporter{})...)))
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
		ctx, cancel := context.WithTimeout(context.Background(), testkit.LongPatience)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
		serving.Wait()
		if err := errors.Join(localErr, remoteErr); err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	return &localClient{
		Client:   client.New(config.SocketPath, testkit.LongPatience),
		path:     config.SocketPath,
		dial:     func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", config.SocketPath) },
		operator: config.Service.Session(auth.Operator()),
	}
}

// raw returns a script that sends plain HTTP requests to the admin socket.
func (c *localClient) raw(t *testing.T) *remote {
	transport := &http.Transport{DisableKeepAlives: true, DialContext: c.dial}
	return &remote{t: t, url: "http://agent", http: &http.Client{Transport: transport}}
}

// cutting returns a client of the same agent, whose connections break after so many bytes of a reply.
func cutting(t *testing.T, c *localClient, after int64) *localClient {
	t.Helper()
	path := filepath.Join(hosttest.ShortDir(t), "cut")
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
	return &localClient{Client: client.New(path, testkit.LongPatience), path: path}
}

// withEnoughTime runs a scenario whose timeout must outlast its first steps, but not its last one. It needs real sockets or processes, so
// the simulated clock cannot run it. The timeout is doubled until it suits the machine. The scenario must fail at any timeout if the
// product is wrong.
func withEnoughTime(t *testing.T, scenario func(timeout time.Duration) error) {
	t.Helper()
	for timeout := 500 * time.Millisecond; ; timeout *= 2 {
		err := scenario(timeout)
		if err == nil {
			return
		}
		if timeout > testkit.Patience {
			t.Fatalf("with a timeout of %v: %v", timeout, err)
		}
	}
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
