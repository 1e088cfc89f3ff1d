package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"postraft/ops/tables"
	"postraft/proxy/master"
)

// DefaultRunDir is the default of the agent's run directory. The Server listens there on AdminSocket.
const (
	DefaultRunDir = "/run/postraft"
	AdminSocket   = "admin.sock"
)

// ServerConfig is the configuration of a Server.
type ServerConfig struct {
	Path   string // of the socket
	Node   tables.Node
	Status func() Status // of the node and its agent; must not block
	Logger *slog.Logger

	MaxUpload int64         // bytes that a request from another host may have, which need memory; 0 means 256 MB
	Silence   time.Duration // after which a client there that neither sends nor takes anything is cut off; 0 means 1 min
	Sources   *Sources      // nil means none
	Postfix   *Postfix      // nil means postconf's own instance
}

// A Server serves the API: to operators on a unix socket, and to the holders of tokens over HTTPS.
type Server struct {
	ServerConfig
	ln            net.Listener
	local, remote *http.Server
	started       time.Time

	running context.Context // ends when Shutdown is called
	cancel  context.CancelFunc
}

// Listen creates the socket. It replaces a socket that a dead agent left. Shutdown closes it.
func Listen(cfg ServerConfig) (*Server, error) {
	ln, err := ListenUnix(cfg.Path, 0o600)
	if err != nil {
		return nil, fmt.Errorf("listen for operators on %s: %w", cfg.Path, err)
	}
	cfg.Sources, cfg.MaxUpload = cmp.Or(cfg.Sources, &Sources{}), cmp.Or(cfg.MaxUpload, 256<<20)
	cfg.Silence = cmp.Or(cfg.Silence, time.Minute)
	s := &Server{ServerConfig: cfg, ln: ln, started: time.Now()}
	s.running, s.cancel = context.WithCancel(context.Background())
	api := http.NewServeMux()
	for pattern, e := range withOtherMethods(s.endpoints()) {
		api.Handle(pattern, s.serveAPI(e))
	}
	s.local = s.newHTTP(s.withFormer(api))
	s.local.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		uid, _, _ := master.Peer(conn) // -1 if it is not known
		return context.WithValue(ctx, uidKey{}, uid)
	}
	s.remote = s.newHTTP(s.withConsole(api))
	s.remote.ReadTimeout, s.remote.WriteTimeout, s.remote.IdleTimeout = strangerTimeout, strangerTimeout, time.Minute
	return s, nil
}

func (s *Server) newHTTP(handler http.Handler) *http.Server {
	return &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: 5 * time.Second,
		MaxHeaderBytes:    64 << 10,
		ErrorLog:          slog.NewLogLogger(s.Logger.Handler(), slog.LevelDebug),
	}
}

// ListenUnix listens on a unix stream socket with this mode. It replaces a socket that a dead process left.
func ListenUnix(path string, mode os.FileMode) (net.Listener, error) {
	if conn, err := net.DialTimeout("unix", path, time.Second); err == nil {
		conn.Close()
		return nil, errors.New("another process answers there")
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == os.ModeSocket {
		if err := os.Remove(path); err != nil {
			return nil, fmt.Errorf("replace the socket of a dead agent: %w", err)
		}
	}
	ln, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := chmodSocket(path, mode); err != nil {
		ln.Close()
		return nil, err
	}
	return ln, nil
}

// Serve serves operators until Shutdown is called.
func (s *Server) Serve() error { return serveHTTP(s.local, s.ln) }

// ServeRemote serves other hosts until Shutdown is called. See ListenTLS. It closes ln.
func (s *Server) ServeRemote(ln net.Listener) error { return serveHTTP(s.remote, ln) }

func serveHTTP(server *http.Server, ln net.Listener) error {
	if err := server.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the API on %s: %w", ln.Addr(), err)
	}
	return nil
}

// Shutdown stops accepting requests and waits for those in progress. When ctx ends first, it closes their connections.
func (s *Server) Shutdown(ctx context.Context) error {
	s.cancel()
	defer s.ln.Close() // http.Server.Shutdown does not close it if Serve was never called
	// Operators first: a stranger's silent connection could take all the time.
	if err := errors.Join(s.local.Shutdown(ctx), s.remote.Shutdown(ctx)); err != nil {
		s.remote.Close()
		s.local.Close()
		return fmt.Errorf("finish the requests of operators: %w", err)
	}
	return nil
}

type uidKey struct{}
