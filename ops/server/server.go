// Package server runs the agent's two HTTP listeners and mounts the front ends on them.
//
//	admin socket   apiv1, for root and the agent's own user
//	HTTPS          apiv1 and the console, for the holders of tokens
//
// The socket has mode 0600, and the user id of each client is verified with the kernel as well. The
// package contains no table logic: package gate authenticates and limits requests, and each front end
// translates its protocol to calls of package service.
package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"golang.org/x/net/netutil"

	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/server/apicert"
	"postraft/ops/server/apiv1"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/proxy/master"
)

const (
	defaultMaxUpload = 256 << 20
	defaultSilence   = time.Minute

	headerTimeout = 5 * time.Second

	// anonymousTimeout limits a remote request and its reply until its token has been verified.
	anonymousTimeout = 5 * time.Second

	// idleTimeout closes a remote connection that is not used.
	idleTimeout = time.Minute

	// maxRemoteConnections limits the open HTTPS connections. Further clients wait.
	maxRemoteConnections = 512

	// spareConnections is the number of those that idle connections leave free.
	spareConnections = 32
)

// A ProxyLogin says how a reverse proxy names the person whom it has authenticated.
type ProxyLogin = gate.ProxyLogin

// Config is the configuration of a Server.
type Config struct {
	SocketPath string
	Service    *service.Service
	Logger     *slog.Logger

	// Endpoints are those that the features add to the API.
	Endpoints []apiv1.Endpoints

	// Pages returns the handler for the HTTPS paths outside the API. It may be nil.
	Pages func(*gate.Gate) http.Handler

	// Proxy lets a reverse proxy log people in. It may be nil.
	Proxy *ProxyLogin

	// MaxUpload limits the body of a remote request, in bytes. Zero means 256 MiB.
	MaxUpload int64

	// Silence is how long a remote client may neither send nor receive before it is disconnected.
	// Zero means one minute.
	Silence time.Duration
}

// A Server serves the API and the console.
type Server struct {
	gate   *gate.Gate
	socket net.Listener
	local  *http.Server
	remote *http.Server
}

// Listen creates the admin socket, replacing one that a dead agent has left. It accepts no connections
// until Serve is called. The caller must call Shutdown.
func Listen(config Config) (*Server, error) {
	socket, err := fsutil.ListenUnix(config.SocketPath, 0o600)
	if err != nil {
		return nil, fmt.Errorf("listen on the admin socket %s: %w", config.SocketPath, err)
	}
	g := gate.New(gate.Config{
		Service:   config.Service,
		Logger:    config.Logger,
		Proxy:     config.Proxy,
		MaxUpload: cmp.Or(config.MaxUpload, defaultMaxUpload),
		Silence:   cmp.Or(config.Silence, defaultSilence),
	})
	v1 := apiv1.NewHandler(g, apiv1.WithCore(config.Endpoints...))

	local := newHTTPServer(v1, config.Logger)
	local.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		uid, pid, _ := master.Peer(conn) // -1 on error, which the gate rejects
		return gate.WithLocalUser(ctx, gate.LocalUser{UID: uid, PID: pid})
	}

	mux := http.NewServeMux()
	mux.Handle("/v1/", v1)
	if config.Pages != nil {
		mux.Handle("/", config.Pages(g))
	}
	remote := newHTTPServer(protectRemote(mux), config.Logger)
	remote.ReadTimeout = anonymousTimeout
	remote.WriteTimeout = anonymousTimeout
	remote.IdleTimeout = idleTimeout
	remote.ConnState = newIdleCloser(maxRemoteConnections - spareConnections).track

	return &Server{gate: g, socket: socket, local: local, remote: remote}, nil
}

func newHTTPServer(handler http.Handler, logger *slog.Logger) *http.Server {
	return &http.Server{
		Handler:           gate.ReleaseMemory(handler),
		ReadHeaderTimeout: headerTimeout,
		MaxHeaderBytes:    api.MaxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}
}

// protectRemote adds the protections that every HTTPS request needs.
func protectRemote(next http.Handler) http.Handler {
	sameOriginOnly := http.NewCrossOriginProtection().Handler(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy",
			"default-src 'none'; style-src 'self'; img-src data:; form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "same-origin")
		header.Set("Cache-Control", "no-store")

		// Anonymous clients must not be able to occupy all connections. The gate removes this header
		// once it has verified a token.
		header.Set("Connection", "close")
		sameOriginOnly.ServeHTTP(w, r)
	})
}

// ListenTLS opens a listener for ServeRemote.
func ListenTLS(ctx context.Context, address string, certificate apicert.Certificate) (net.Listener, error) {
	var listenConfig net.ListenConfig
	listener, err := listenConfig.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, api.Errorf(api.Config, "listen for the API: %v", err).Advise("free the port, or choose another address with --api")
	}
	return tls.NewListener(netutil.LimitListener(listener, maxRemoteConnections), &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: certificate.ForClient,
	}), nil
}

// Serve serves the admin socket until Shutdown is called.
func (s *Server) Serve() error {
	return serve(s.local, s.socket)
}

// ServeRemote serves a listener from ListenTLS until Shutdown is called. It closes the listener.
func (s *Server) ServeRemote(listener net.Listener) error {
	return serve(s.remote, listener)
}

func serve(server *http.Server, listener net.Listener) error {
	err := server.Serve(listener)
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("serve the API on %s: %w", listener.Addr(), err)
}

// Shutdown stops accepting requests, ends all streams, and waits for the other requests in progress. If
// ctx ends first, it closes their connections.
func (s *Server) Shutdown(ctx context.Context) error {
	// http.Server.Shutdown would not close the socket if Serve was never called.
	defer s.socket.Close()
	s.gate.StopStreams()

	// Operators go first, because a silent remote connection could use up all the time.
	localErr := drain(ctx, s.local)
	remoteErr := drain(ctx, s.remote)
	if err := errors.Join(localErr, remoteErr); err != nil {
		s.local.Close()
		s.remote.Close()
		return fmt.Errorf("finish the requests in progress: %w", err)
	}
	return nil
}

// drain is server.Shutdown, but fails only if requests are still in progress when ctx ends. Shutdown looks at ever longer intervals,
// so it misses those that end shortly before that. A second call looks once more.
func drain(ctx context.Context, server *http.Server) error {
	if err := server.Shutdown(ctx); ctx.Err() == nil {
		return err
	}
	return server.Shutdown(ctx)
}
