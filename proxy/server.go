package proxy

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/base/throttle"
	"postraft/dict/base/wait"
	"postraft/dict/stale"
	"postraft/proxy/copylag"
	"postraft/proxy/internal/eventloop"
	"postraft/proxy/internal/failover"
	"postraft/proxy/master"
	"postraft/proxy/proxystats"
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
	// applies if it is shorter.
	WriteWithin() time.Duration
}

// A MissChecker decides whether Postfix may be told "not found". Package stale explains why that is sometimes wrong.
type MissChecker interface {
	// CheckMiss is called for each lookup that has found nothing, in a table of any type. An error turns the answer into
	// RETRY and is logged, so it must not contain the key. instance is Service.Instance.
	//
	// CheckMiss must not block, except in miss.IsInOriginal, and must not keep the miss. It may be called more than once for the
	// same lookup.
	CheckMiss(instance string, miss stale.Miss) error
}

// A MergeWaiter knows when an edit of a migrated file is about to reach a raft table, which is given by its bare name. Lookups in that
// table wait for the edit, as those of plain Postfix wait for the lock of postmap(1).
type MergeWaiter interface {
	// IsMergeImminent is called for each lookup, so it must neither block nor allocate.
	IsMergeImminent(table string) bool

	// AwaitMerge returns once IsMergeImminent is false, which must be so within a few seconds.
	AwaitMerge(table string)
}

// A WriteChecker can refuse a client's change of a raft table, which is given by its bare name. An error is logged, so it must not contain
// the key. The methods must not block, and must not keep the key. The writes of verify(8) and postscreen(8) are not checked, because mail
// depends on those daemons.
type WriteChecker interface {
	CheckUpdate(table string) error
	CheckDelete(table string, key []byte) error
}

// allWritesAllowed is the default WriteChecker.
type allWritesAllowed struct{}

func (allWritesAllowed) CheckUpdate(string) error         { return nil }
func (allWritesAllowed) CheckDelete(string, []byte) error { return nil }

// Config has the settings of a Server. A zero value means the default.
type Config struct {
	Tables       Tables        // may be nil if no raft table is requested
	Misses       MissChecker   // nil: every miss is answered with NOKEY
	Merges       MergeWaiter   // nil: no lookup waits
	Writes       WriteChecker  // nil: no write is refused
	PatternsFile string        // see patterns
	Logger       *slog.Logger  // should not block; default: no log
	WriteTimeout time.Duration // maximum time for a write, see also Table.WriteWithin; default 4.5 s
	MaxClients   int           // maximum number of connections; default: half of the descriptors of the process, at most 8192
	MaxMemory    int           // maximum size of all large buffers for requests and replies, in bytes; default 64 MiB

	// Catalog describes the raft tables that answer while an SQL or LDAP server is down. If it is nil, no table has a fallback copy.
	Catalog failover.Catalog

	// Lags knows which of those raft tables have fallen behind their servers, and must not answer. It may be nil.
	Lags *copylag.Tracker

	// Caches answers verify(8) and postscreen(8); see cachetable.go. If it is nil, they wait for each commit like other clients.
	Caches *CacheBuffer

	// CachePeers carries a deletion in a cache to the other relays. It may be nil.
	CachePeers CachePeers

	// Domains answers the defer lookup; see deferlookup.go. If it is nil, that lookup finds nothing.
	Domains DomainChecker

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
	cursors  *cursors
	warnings *throttle.Throttle
	counters counters
	denials  denials
	failing  failingTables
	failover failover.Site

	// The write services have their own event loop. It takes the lock of Config.Caches, for which no lookup of a recipient should wait.
	readLoop  eventloop.Shared
	writeLoop eventloop.Shared

	headerBuffers sync.Pool // of *[headerBufferSize]byte
}

// New returns a Server.
func New(cfg Config) *Server {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Writes == nil {
		cfg.Writes = allWritesAllowed{}
	}
	cfg.WriteTimeout = cmp.Or(cfg.WriteTimeout, 4500*time.Millisecond)
	cfg.MaxClients = cmp.Or(cfg.MaxClients, maxClients())
	cfg.MaxMemory = cmp.Or(cfg.MaxMemory, 64<<20)

	s := &Server{
		cfg:      cfg,
		patterns: patterns{file: cfg.PatternsFile, readOnly: cfg.PatternsReadOnly},
		clients:  clients{maxConns: cfg.MaxClients, maxMemory: cfg.MaxMemory, conns: map[*conn]struct{}{}},
		cursors:  newCursors(),
		warnings: throttle.New(maxCauses),
		counters: counters{services: map[string]*serviceCounters{}, instances: map[string]*atomic.Uint64{}},
		denials:  denials{byKey: map[denialKey]proxystats.Denial{}},
		failover: failover.Site{Catalog: catalogFor(cfg), Lags: cfg.Lags, NoSharing: cfg.NoSharing},
	}
	if cfg.Misses != nil {
		s.failover.ExtraMissCheck = cfg.Misses.CheckMiss
	}
	s.patterns.load()
	s.SetAliases(nil)
	return s
}

const (
	// roomPause is how long a new connection waits before it looks for room among the clients again.
	roomPause = 100 * time.Millisecond

	// stopForwardTimeout is how long a stopping server still waits for the stock proxymap(8).
	stopForwardTimeout = 500 * time.Millisecond
)

// Serve accepts connections on ln until ctx ends. Then it answers the requests that were already sent, closes all
// connections and ln, and returns nil.
func (s *Server) Serve(ctx context.Context, ln net.Listener, svc *Service) error {
	loop := s.acquireLoop(svc)
	if loop != nil {
		defer s.loopFor(svc).Release()
	}
	forwarding, stopForwarding := context.WithCancel(context.Background())
	defer stopForwarding()
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(stopForwardTimeout, stopForwarding) })
	defer stop()

	l := &listener{server: s, service: svc, loop: loop, forwarding: forwarding}
	defer l.running.Wait()
	onConnection := func(client net.Conn) {
		l.admit(ctx, client)
	}
	onError := func(err error) {
		s.clients.closeOne()
		s.cfg.Logger.Warn("cannot accept a connection", "service", svc.Name, "err", err)
	}
	return throttle.Accept(ctx, ln, onConnection, onError)
}

// acquireLoop returns the event loop, which the caller must release. It returns nil if the service does without one.
func (s *Server) acquireLoop(svc *Service) *eventloop.Loop {
	if s.cfg.NoEventLoop {
		return nil
	}
	loop, err := s.loopFor(svc).Acquire()
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		s.cfg.Logger.Warn("cannot start the event loop, so lookups take more CPU time", "err", err)
	}
	return loop
}

func (s *Server) loopFor(svc *Service) *eventloop.Shared {
	if svc.Write {
		return &s.writeLoop
	}
	return &s.readLoop
}

// A listener has what the connections of one call of Serve share.
type listener struct {
	server     *Server
	service    *Service
	loop       *eventloop.Loop // may be nil
	forwarding context.Context // ends stopForwardTimeout after the context of Serve
	running    sync.WaitGroup  // waits for the connections, and for the work that they leave behind
}

// admit starts the goroutine of a new connection. While the server has too many clients, and none of them is idle, it waits.
func (l *listener) admit(ctx context.Context, client net.Conn) {
	release := l.service.shareClient(client)
	_, pid, _ := master.Peer(client)
	c := newConn(client, l.newSession(ctx, pid))
	for !l.server.clients.add(c) && ctx.Err() == nil {
		wait.Sleep(ctx, roomPause)
	}
	l.running.Go(func() {
		defer release()
		defer c.session.saving.Wait()
		defer c.socket.close()
		defer l.server.clients.remove(c)
		c.serve(ctx, l.loop)
	})
}
