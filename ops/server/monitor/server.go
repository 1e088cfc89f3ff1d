// Package monitor is the agent's monitoring server. It changes nothing, and shows no keys, values or secrets.
//
//	/metrics  all metrics in the Prometheus format; postraft-metrics(7) lists them
//	/livez    200 while the process is running
//	/readyz   200 if the node is healthy, otherwise 503 with one reason per line; followed by the warnings
//	/         a status page with the warnings, the node, its members and its tables
//
// There is no authentication, so the server should listen on loopback or on a management network. It limits slow
// clients, large requests and the number of connections. Only the status page contacts other nodes.
//
// The server starts before the node and stops after it, so that it can report a slow start.
package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html/template"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/net/netutil"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/server/theme"
)

// Limits that protect the agent from its monitoring clients.
const (
	maxConnections       = 128 // further clients wait
	maxConcurrentScrapes = 4
	maxHeaderBytes       = 8 << 10

	defaultHeaderTimeout = 5 * time.Second
	readTimeout          = 10 * time.Second
	writeTimeout         = 20 * time.Second
	idleTimeout          = time.Minute
)

// Config is the configuration of a Server.
type Config struct {
	Version string // of the program
	Logger  *slog.Logger

	// HeaderTimeout is how long a client may take to send the header of a request. Zero means five seconds.
	HeaderTimeout time.Duration
}

// An Agent is what a Server reports on. Its methods are called concurrently.
type Agent interface {
	// Status returns the current status. It must not block.
	Status() api.Status

	// Members lists the members of the cluster. It may contact each of them.
	Members(ctx context.Context) ([]cluster.Member, error)
}

// A Server exposes the state of an agent over HTTP.
type Server struct {
	config  Config
	http    *http.Server
	metrics http.Handler
	page    *template.Template
	agent   atomic.Pointer[Agent] // nil until SetAgent is called
}

// New returns a Server. Until SetAgent is called, it reports that the agent is starting.
func New(config Config) *Server {
	s := &Server{
		config: config,
		page:   template.Must(template.New("page").Funcs(theme.Funcs()).Parse(pageTemplate)),
	}
	s.metrics = promhttp.HandlerFor(NewRegistry(config.Version, s.currentAgent), promhttp.HandlerOpts{
		ErrorLog:            slog.NewLogLogger(config.Logger.Handler(), slog.LevelWarn),
		MaxRequestsInFlight: maxConcurrentScrapes,
	})
	s.http = &http.Server{
		Handler:           http.HandlerFunc(s.serveHTTP),
		ReadHeaderTimeout: cmp.Or(config.HeaderTimeout, defaultHeaderTimeout),
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(config.Logger.Handler(), slog.LevelDebug),
	}
	return s
}

// SetAgent makes the server report on an agent. It is safe for concurrent use.
func (s *Server) SetAgent(a Agent) {
	s.agent.Store(&a)
}

// currentAgent returns the agent, or nil if it is still starting.
func (s *Server) currentAgent() Agent {
	if agent := s.agent.Load(); agent != nil {
		return *agent
	}
	return nil
}

// Serve serves requests until Shutdown is called. It closes ln.
func (s *Server) Serve(ln net.Listener) error {
	err := s.http.Serve(netutil.LimitListener(ln, maxConnections))
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("serve HTTP: %w", err)
}

// Shutdown stops accepting requests and waits for those in progress. If ctx ends first, it closes their connections.
func (s *Server) Shutdown(ctx context.Context) error {
	if err := s.http.Shutdown(ctx); err != nil {
		return errors.Join(err, s.http.Close())
	}
	return nil
}

func (s *Server) serveHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("X-Frame-Options", "DENY")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Content-Security-Policy",
		"default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
	header.Set("Cache-Control", "no-store")

	if mayBeDNSRebinding(r) {
		writeText(w, http.StatusMisdirectedRequest, "unexpected Host header: use localhost")
		return
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		header.Set("Allow", "GET, HEAD")
		header.Set("Connection", "close") // the body of the request is not read
		writeText(w, http.StatusMethodNotAllowed, "only GET and HEAD are allowed here; use the postraft command to make changes")
		return
	}

	switch r.URL.Path {
	case "/metrics":
		s.metrics.ServeHTTP(w, r)
	case "/livez":
		writeText(w, http.StatusOK, "alive")
	case "/readyz":
		s.serveReadiness(w)
	case "/":
		s.servePage(w, r)
	default:
		writeText(w, http.StatusNotFound, "not found; available paths: / /metrics /livez /readyz")
	}
}

// mayBeDNSRebinding reports whether a request has reached a loopback address under a host name other than localhost.
// A web site whose name resolves to 127.0.0.1 could otherwise read the replies through a browser on this host.
func mayBeDNSRebinding(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !ok || !local.IP.IsLoopback() {
		return false
	}
	host, _, err := net.SplitHostPort(r.Host)
	if err != nil {
		host = r.Host // it has no port
	}
	isIPAddress := net.ParseIP(strings.Trim(host, "[]")) != nil
	return host != "" && host != "localhost" && !isIPAddress
}

func writeText(w http.ResponseWriter, status int, body string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	io.WriteString(w, body+"\n") // fails only if the client has disconnected
}
