package agent

// This file opens the optional ports and sockets. The agent runs without one that fails, and keeps trying; see retry.go.

import (
	"context"
	"net"
	"time"

	"postraft/ops/agent/config"
	"postraft/ops/agent/internal/address"
	"postraft/ops/agent/internal/ownsockets"
	"postraft/ops/host/task"
	"postraft/ops/server"
)

// nameLookupInterval is how often the names of this host are looked up for its certificate.
const nameLookupInterval = time.Hour

// serveMonitor serves the metrics, health checks and status page, unless the setting http is empty.
func (a *agent) serveMonitor(ctx context.Context) {
	if a.fixed.HTTP == "" {
		return
	}
	listen := func(ctx context.Context) (net.Listener, error) {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", a.fixed.HTTP)
		if err != nil {
			return nil, config.Errorf("%v", err).Advise("free the port, choose another address with --http, or disable it with --http ''")
		}
		return listener, nil
	}
	failure := task.Failure{Setting: "http", Effect: "metrics and the status page are unavailable"}
	a.retryLoop(ctx, failure, a.ensureServing(listen, a.monitor.Serve))
}

// serveSockets opens the agent's own sockets, and accepts connections once readyCh is closed.
func (a *agent) serveSockets(ctx context.Context, readyCh <-chan struct{}) {
	mailOwner := a.sockets.MailOwner()
	for _, sockets := range a.sockets.Services {
		serve := func(listener net.Listener) error {
			<-readyCh
			return a.proxy.Serve(ctx, listener, &sockets.Service)
		}
		for _, path := range sockets.Paths {
			listen := func(context.Context) (net.Listener, error) {
				return ownsockets.Listen(path, mailOwner)
			}
			failure := task.Failure{Setting: sockets.Name + "_socket", Effect: "not listening on " + path}
			a.retryLoop(ctx, failure, a.ensureServing(listen, serve))
		}
	}
}

// serveRemoteAPI serves the API and the console over HTTPS, unless the setting api is empty.
func (a *agent) serveRemoteAPI(ctx context.Context) {
	hostPort := a.fixed.API
	if hostPort == "" {
		return
	}
	if !a.fixed.HasAPICertificate() {
		a.renewSelfSigned(ctx)
	}
	a.keepProxySecretCurrent(ctx)

	listen := func(ctx context.Context) (net.Listener, error) {
		listener, err := server.ListenTLS(ctx, hostPort, a.certificate)
		if err != nil {
			return nil, err
		}
		a.log.Info("serving the HTTPS API", "address", hostPort, "fingerprint", a.certificate.Fingerprint())
		return listener, nil
	}
	serve := a.ensureServing(listen, a.apiServer.ServeRemote)
	a.retryLoop(ctx, task.Failure{Setting: "api", Effect: "not listening on " + hostPort}, func(ctx context.Context) error {
		// The files may become unusable while the port is open.
		if _, err := a.certificate.Load(); err != nil {
			return err
		}
		return serve(ctx)
	})
}

// renewSelfSigned creates the API's self-signed certificate, and keeps it valid for this host.
func (a *agent) renewSelfSigned(ctx context.Context) {
	var names, addresses []string
	var lastLookup time.Time
	failure := task.Failure{Setting: "api", Effect: "the agent cannot create or renew its certificate"}
	a.retryLoop(ctx, failure, func(ctx context.Context) error {
		if time.Since(lastLookup) > nameLookupInterval {
			addresses = address.OfInterfaces()
			names = a.advertised.HostNames(ctx, a.fixed.Node, a.fixed.API, addresses)
			lastLookup = time.Now()
		}
		return a.certificate.Renew(time.Now(), names, addresses)
	})
}

// keepProxySecretCurrent reads the secret of the proxy now and then. Tokens keep working if that fails.
func (a *agent) keepProxySecretCurrent(ctx context.Context) {
	if a.proxyLogin == nil {
		return
	}
	failure := task.Failure{Setting: "api_proxy_secret_file", Effect: "nobody can log in through the proxy"}
	a.retryLoop(ctx, failure, func(context.Context) error { return config.LoadProxyLogin(a.proxyLogin) })
}
