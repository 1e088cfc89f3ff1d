package agent

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"sync/atomic"
	"time"

	"postraft/ops/internal/apicert"
	"postraft/ops/internal/server"
	"postraft/cluster/trust"
	"postraft/dict/private"
)

// Lookups do not need what is in this file. If some of it fails, the agent starts without, and tries again until it works.

const (
	// retryEvery is how often the agent tries again, and looks whether what worked still does.
	retryEvery = 10 * time.Second

	// tryTimeout limits one attempt. The start of the agent waits for the first one.
	tryTimeout = 3 * time.Second
)

// keep calls try at once, and again and again until ctx ends. try returns nil if there is nothing left to do. As long as it
// fails, a warning says why. The text of failure begins with a setting, see task.Warnings.
func (g *agent) keep(ctx context.Context, failure string, try func(ctx context.Context) error) {
	attempt := func() {
		limited, cancel := context.WithTimeout(ctx, tryTimeout)
		defer cancel()
		if err := try(limited); ctx.Err() == nil {
			g.warnings.Set(failure, err)
		}
	}
	attempt()
	g.tasks.Go(func() {
		tick := time.NewTicker(cmp.Or(g.WatchPoll, retryEvery))
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				attempt()
			case <-ctx.Done():
				return
			}
		}
	})
}

// serveOnce returns a function for keep, which opens a port or a socket and serves there, unless it does so already.
func (g *agent) serveOnce(open func(context.Context) (net.Listener, error),
	serve func(net.Listener) error) func(context.Context) error {
	var serving atomic.Bool
	return func(ctx context.Context) error {
		if serving.Load() {
			return nil
		}
		ln, err := open(ctx)
		if err != nil {
			return err
		}
		serving.Store(true)
		g.tasks.Go(func() {
			if err := serve(ln); err != nil {
				g.log.Error("port or socket has closed, and is opened again", "address", ln.Addr(), "err", err)
				serving.Store(false)
			}
		})
		return nil
	}
}

// serveWeb shows metrics and the status page, if the setting http is not empty.
func (g *agent) serveWeb(ctx context.Context) {
	address := g.settings.http
	if address == "" {
		return
	}
	g.keep(ctx, "http: there are no metrics and no page", g.serveOnce(func(ctx context.Context) (net.Listener, error) {
		ln, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
		if err != nil {
			return nil, configError("%v", err).Advise("free the port, or choose another address with --http, or none with --http ''")
		}
		return ln, nil
	}, g.web.Serve))
}

// serveAPI serves the holders of tokens, if the setting api is not empty.
func (g *agent) serveAPI(ctx context.Context) {
	s := g.settings
	if s.api == "" {
		return
	}
	serve := g.serveOnce(func(ctx context.Context) (net.Listener, error) {
		ln, err := server.ListenTLS(ctx, s.api, g.certificate)
		if err == nil {
			g.log.Info("API for other hosts", "address", s.api, "fingerprint", g.certificate.Fingerprint())
		}
		return ln, err
	}, g.admin.ServeRemote)
	if s.apiCertificate == (apicert.Certificate{}) {
		g.keepOwnCertificate(ctx)
	}
	g.keep(ctx, "api: nobody is served on "+s.api, func(ctx context.Context) error {
		if _, err := g.certificate.Load(); err != nil {
			return err
		}
		return serve(ctx)
	})
}

// serveSockets serves Postfix on the agent's own sockets as soon as ready is done.
func (g *agent) serveSockets(ctx, ready context.Context) {
	owner := g.instance.MailOwner
	for _, svc := range g.services {
		for _, path := range svc.sockets {
			g.keep(ctx, svc.Name+"_socket: nobody is served on "+path, g.serveOnce(
				func(context.Context) (net.Listener, error) { return listenSocket(path, owner) },
				func(ln net.Listener) error {
					<-ready.Done()
					return g.proxy.Serve(ctx, ln, &svc.Service)
				}))
		}
	}
}

// keepVersion notes in the data directory which version writes there, and in which format. See openNode.
func (g *agent) keepVersion(ctx context.Context) {
	path := filepath.Join(g.settings.Node.DataDir, versionFile)
	g.keep(ctx, "data_dir: the file "+versionFile+" is not written", func(context.Context) error {
		return private.WriteFile(path, fmt.Appendln(nil, g.Version, dataFormat))
	})
}

// keepCertificate reads the operator's certificate of the node again until it can be used.
func (g *agent) keepCertificate(ctx context.Context) {
	if g.settings.Node.Certificates == (trust.Files{}) {
		return
	}
	g.keep(ctx, "tls_cert: this node and the others do not talk to each other", func(context.Context) error {
		if !g.node.Status().Certificate.IsZero() {
			return nil
		}
		return g.ring.Reload(g.node.Node)
	})
}
