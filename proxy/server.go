package proxy

import (
	"cmp"
	"container/list"
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/throttle"
	"postraft/dict/wait"
	"postraft/proxy/internal/sharing"
	"postraft/proxy/master"
)

// Tables gives access to the raft tables. Table may be called from any goroutine at any time and must not block.
type Tables interface {
	// Table returns the handle of the raft table with this name. The table need not exist.
	Table(name string) Table
}

// A Table is the handle of a raft table. The event loop answers lookups only in a Table that is also a dict.QuickReader.
type Table interface {
	dict.Reader
	dict.Writer

	// Create creates an empty table if the table does not exist.
	Create(ctx context.Context) error

	// WriteWithin returns how long a write that begins now may take; 0 means that it would be in vain. Config.WriteTimeout
	// applies if it is shorter. Caches need a short time, because their clients have a single thread and wait for the reply.
	WriteWithin() time.Duration
}

// A Passthrough sends requests for tables that are not raft tables to the stock proxymap(8).
type Passthrough interface {
	// Forward sends a request, which is one attribute list, and appends the reply to dst. On error it appends nothing.
	// master.ErrGone means that the client must connect again.
	Forward(ctx context.Context, dst, request []byte) ([]byte, error)
}

// A Service is one proxymap or proxywrite service of one Postfix instance. All exported fields must be set before the
// first connection.
type Service struct {
	Name        string      // name in master.cf, for logs
	Instance    string      // distinguishes services with the same Name when repeated warnings are dropped
	Write       bool        // allows updates and deletes
	Announce    bool        // for Postfix 3.6 and later: send the announcement
	Postfix311  bool        // for Postfix 3.11 and later; used only for malformed requests that do not show the version
	SMTPUTF8    bool        // smtputf8_enable in main.cf
	RetryAll    bool        // answer OK to each open and RETRY to all other requests
	Passthrough Passthrough // nil: deny all tables but raft tables
	Hint        string      // tells the operator in the log how to configure a Passthrough

	// Timeout is ipc_timeout. It limits the wait for the Passthrough, and for a client that stalls within a request. Zero means
	// Postfix's default of one hour.
	Timeout time.Duration

	// RefreshApproval is called before an unapproved table is denied. It returns true if main.cf is about to be read
	// again. Then the server closes the connection without a reply, and the client repeats its request after a second. It
	// may be nil.
	RefreshApproval func() bool

	// Warn gets each warning in addition to Config.Logger. It may be nil, and should not block.
	Warn func(text string)

	// Deferred is called for each lookup that is answered with RETRY because a table is unavailable. It may be nil. The
	// event loop may call it, so it should not block.
	Deferred func()

	approved atomic.Pointer[Approval]
	frontEnd *master.FrontEnd // set by ServeFrontEnd
	targets  targetCache
	answers  sharing.Cache
}

func (s *Service) timeout() time.Duration { return cmp.Or(s.Timeout, time.Hour) }

// Approve replaces the tables that the service may open. Open connections use the new ones from their next request on.
func (s *Service) Approve(a *Approval) { s.approved.Store(a) }

// parameter returns the FILE:PARAMETER that approves tables for the service, and the kind of access as proxymap(8)
// names it in its log.
func (s *Service) parameter() (name, access string) {
	file := "main.cf"
	if a := s.approved.Load(); a != nil && a.File != "" {
		file = a.File
	}
	if s.Write {
		return file + ":proxy_write_maps", "read-write"
	}
	return file + ":proxy_read_maps", "read-only"
}

// Config has the settings of a Server. A zero value means the default.
type Config struct {
	Tables       Tables        // may be nil if all services have RetryAll
	Misses       MissChecker   // nil: every miss is answered with NOKEY
	Fallbacks    Fallbacks     // nil: no table has a fallback copy
	PatternsFile string        // see patterns; a Server with RetryAll only reads it
	Logger       *slog.Logger  // should not block; default: no log
	WriteTimeout time.Duration // maximum time for a write, see also Table.WriteWithin; default 4.5 s
	MaxClients   int           // maximum number of connections; default: half of the descriptors of the process, at most 8192
	MaxMemory    int           // maximum size of all large buffers for requests and replies, in bytes; default 64 MiB

	// Mailboxes answers lag queries; see lagquery.go. If it is nil, they find every address.
	Mailboxes MailboxChecker

	// PatternsReadOnly is for a front end, which may not write to the agent's PatternsFile.
	PatternsReadOnly bool

	// NoSharing sends every lookup in an SQL or LDAP table to the stock service, even if an identical one has just been answered.
	NoSharing bool

	// NoEventLoop serves each connection from its own goroutine, as on systems other than Linux.
	NoEventLoop bool
}

// A Server answers proxymap requests. Its methods may be called from any goroutine.
type Server struct {
	cfg      Config
	aliases  atomic.Pointer[Aliases]
	patterns patterns
	clients  clients
	cursors  cursors
	warnings *throttle.Throttle
	counters counters
	denials  denials
	failing  failingTables
	health   healthRegistry
	loop     sharedLoop

	headerBuffers sync.Pool // of *[headerBufferSize]byte
}

// New returns a Server.
func New(cfg Config) *Server {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	cfg.WriteTimeout = cmp.Or(cfg.WriteTimeout, 4500*time.Millisecond)
	cfg.MaxClients, cfg.MaxMemory = cmp.Or(cfg.MaxClients, maxClients()), cmp.Or(cfg.MaxMemory, 64<<20)
	s := &Server{cfg: cfg, clients: clients{maxConns: cfg.MaxClients, maxMemory: cfg.MaxMemory, conns: map[*conn]struct{}{}},
		cursors:  cursors{byKey: map[cursorKey]*list.Element{}},
		warnings: throttle.New(maxCauses),
		counters: counters{services: map[string]*serviceCounters{}},
		denials:  denials{byKey: map[denialKey]Denial{}},
		patterns: patterns{file: cfg.PatternsFile, readOnly: cfg.PatternsReadOnly}}
	s.patterns.load()
	s.SetAliases(nil)
	return s
}

// roomPause is how long a new connection waits before it looks for room among the clients again.
const roomPause = 100 * time.Millisecond

// Serve accepts connections on ln until ctx ends. Then it answers the requests that were already sent, closes all
// connections and ln, and returns nil.
func (s *Server) Serve(ctx context.Context, ln net.Listener, svc *Service) error {
	var loop *eventLoop
	if !s.cfg.NoEventLoop && !svc.RetryAll {
		loop = s.loop.acquire(s.cfg.Logger)
		defer s.loop.release()
	}
	var serving sync.WaitGroup
	defer serving.Wait()
	return throttle.Accept(ctx, ln, func(nc net.Conn) {
		release := svc.shareClient(nc)
		c := newConn(s, svc, nc)
		c.runInBackground = func(work func(context.Context)) { serving.Go(func() { work(ctx) }) }
		for !s.clients.add(c) && ctx.Err() == nil { // the limit is reached and no connection waits for its client
			wait.Sleep(ctx, roomPause)
		}
		serving.Go(func() {
			defer release()
			c.serve(ctx, loop)
		})
	}, func(err error) {
		s.clients.closeOne()
		s.cfg.Logger.Warn("cannot accept a connection", "service", svc.Name, "err", err)
	})
}
