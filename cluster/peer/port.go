// Package peer is the TCP port through which the nodes of a cluster communicate.
//
// Every connection uses TLS: both ends prove their identity (package trust) before anything else is read. ALPN separates raft's
// connections (raftstream.go) from those for requests (request.go). The packages that import this one define the requests.
//
// The number of connections in a handshake is limited (Limiter), and a handshake must end within five seconds. A node that
// has proved its identity is a member, and is trusted.
package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"postraft/cluster/trust"
	"postraft/dict/base/throttle"
)

// ALPN names of the protocols on the port, with their versions.
const (
	raftProtocol    = "postraft-raft/2"
	RequestProtocol = "postraft-node/3"
)

// Protocols returns the ALPN names that the Identity of a Port must support.
func Protocols() []string { return []string{raftProtocol, RequestProtocol} }

const (
	connectTimeout = 2 * time.Second // for the TCP connection, without TLS
	stalledAfter   = 3 * time.Second // a handshake that fails after this time has stalled
	maxHandshakes  = 128             // at the same time
)

// ErrOtherNode says that another node than the expected one answers at an address.
var ErrOtherNode = errors.New("unexpected node")

// ErrStalled says that a TCP connection was opened, but its TLS handshake timed out. The handshake has the first large packets of
// a connection, so the usual cause is a link that drops those.
var ErrStalled = errors.New("connected, but the handshake timed out")

// Config configures a Port.
type Config struct {
	Bind     string // HOST:PORT to listen on; port 0 chooses one
	Host     string // by which other nodes reach this one
	Identity *trust.Identity
	Logger   *slog.Logger

	Network Network // nil is SystemNetwork

	// Dial opens TCP connections to other nodes; nil is Network.Dial.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// A Port is a node's TCP port. Its methods may be called from any goroutine. Methods that connect to another node take its
// address in the form HOST:PORT#ID. The other end must prove that it is the server ID, or they fail with ErrOtherNode.
type Port struct {
	cfg        Config
	ln         net.Listener
	handshakes *Limiter
	raftConns  chan net.Conn   // accepted connections for raft
	ctx        context.Context // ended by Close
	cancel     context.CancelFunc
	tasks      sync.WaitGroup

	mu        sync.Mutex              // guards the fields below
	conns     map[*conn]struct{}      // all open connections, accepted and dialed
	idle      map[string]chan *client // connections without a request, by the address of the other node
	failures  map[string]error        // why the latest connection to HOST:PORT could not be opened; no element if it could
	strangers Strangers
}

// Strangers are refused connections and gossip messages whose sender could not prove that it belongs to the cluster.
type Strangers struct {
	Count uint64
	From  string    // origin of the last one: an IPv4 address or an IPv6 network
	Last  time.Time // when the last one came; zero if there was none
}

// Listen opens the port. Connections wait until Serve is called. The caller must call Close.
func Listen(cfg Config) (*Port, error) {
	if cfg.Network == nil {
		cfg.Network = SystemNetwork{}
	}
	if cfg.Dial == nil {
		cfg.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, connectTimeout)
			defer cancel()
			return cfg.Network.Dial(ctx, address)
		}
	}
	ln, err := cfg.Network.Listen(cfg.Bind)
	if err != nil {
		return nil, err
	}
	p := &Port{
		cfg: cfg, ln: ln, handshakes: NewLimiter(maxHandshakes), raftConns: make(chan net.Conn),
		conns: map[*conn]struct{}{}, idle: map[string]chan *client{}, failures: map[string]error{},
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p, nil
}

// Address returns the HOST:PORT at which other nodes reach this one.
func (p *Port) Address() string {
	return net.JoinHostPort(p.cfg.Host, strconv.Itoa(p.ln.Addr().(*net.TCPAddr).Port))
}

// Serve accepts connections in the background, and answers requests with handle. It must be called only once.
func (p *Port) Serve(handle Handler) {
	p.tasks.Go(func() {
		throttle.Accept(p.ctx, p.ln, func(c net.Conn) { p.tasks.Go(func() { p.admit(c, handle) }) },
			func(err error) { p.cfg.Logger.Warn("accept failed", "err", err) })
	})
}

// admit does the handshake on an accepted connection. Then it passes the connection to raft, or answers the requests on it.
func (p *Port) admit(raw net.Conn, handle Handler) {
	leave := p.handshakes.Enter(raw)
	proved, err := p.cfg.Identity.Server(p.ctx, raw)
	leave()
	if isGossip(err) {
		return // A new node was told to join this port. It tries a handshake next, which shows whether it has the secret.
	}
	if err != nil {
		p.CountStranger(raw.RemoteAddr().String(), err)
		return
	}
	c, err := p.register(proved, true)
	if err != nil {
		return
	}
	if proved.ConnectionState().NegotiatedProtocol == RequestProtocol {
		p.serveRequests(c, handle)
		return
	}
	select {
	case p.raftConns <- c:
	case <-p.ctx.Done():
	}
}

// isGossip reports whether a handshake has failed because the other end speaks the gossip protocol. Such a stream starts with memberlist's
// type for an encrypted message, followed by a 32-bit length whose first byte is zero.
func isGossip(err error) bool {
	const encryptedMessage = 10
	notTLS, ok := errors.AsType[tls.RecordHeaderError](err)
	return ok && notTLS.RecordHeader[0] == encryptedMessage && notTLS.RecordHeader[1] == 0
}

// CountStranger counts a connection or a gossip message that was refused with err. It came from the address HOST:PORT. Connections
// that were closed or timed out do not count, because a check whether the port is open looks like that.
func (p *Port) CountStranger(from string, err error) {
	if errors.Is(err, io.EOF) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && (op.Op == "read" || op.Op == "write") {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.strangers = Strangers{p.strangers.Count + 1, networkOf(from), time.Now()}
	p.cfg.Logger.Warn("rejected a connection from a peer that did not authenticate as a cluster member",
		"from", p.strangers.From, "err", err)
}

// Strangers returns the number of strangers so far, and the last one.
func (p *Port) Strangers() Strangers {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.strangers
}

func (p *Port) dial(ctx context.Context, address, protocol string) (*conn, error) {
	host, id, _ := strings.Cut(address, "#")
	if id == "" {
		return nil, fmt.Errorf("dial %s: %w: no node ID is known for this address", host, ErrOtherNode)
	}
	proved, err := p.connect(ctx, host, protocol)
	if !errors.Is(ctx.Err(), context.Canceled) {
		p.recordDial(host, err)
	}
	if err != nil {
		return nil, err
	}
	if proved.ID != id {
		proved.Close()
		return nil, fmt.Errorf("dial %s: %w: it is %s, not %s", host, ErrOtherNode, proved.ID, id)
	}
	return p.register(proved, false)
}

// Identify returns the server id that the node at HOST:PORT proves in a handshake.
func (p *Port) Identify(ctx context.Context, host string) (string, error) {
	proved, err := p.connect(ctx, host, RequestProtocol)
	if err != nil {
		return "", err
	}
	proved.NetConn().Close()
	return proved.ID, nil
}

// connect opens a connection to HOST:PORT and does the handshake.
func (p *Port) connect(ctx context.Context, host, protocol string) (*trust.Conn, error) {
	raw, err := p.cfg.Dial(ctx, "tcp", host)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	proved, err := p.cfg.Identity.Client(ctx, raw, protocol)
	if err != nil && time.Since(began) >= stalledAfter { // The error depends on which end has given up first.
		return nil, fmt.Errorf("dial %s: %w: %w", host, ErrStalled, err)
	}
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", host, err)
	}
	return proved, nil
}

func (p *Port) recordDial(host string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.failures) > maxNodes { // Most of these nodes have left.
		clear(p.failures)
	}
	if err == nil {
		delete(p.failures, host)
	} else {
		p.failures[host] = err
	}
}

// DialError returns why the latest connection to HOST:PORT could not be opened, or nil if it could. A request usually times out
// before its connection does, so this error tells more about the cause than the request's.
func (p *Port) DialError(host string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failures[host]
}

// Hold connects to the node at address and waits. It returns nil when the connection or ctx has ended. If the connection
// cannot be opened, it returns an error. That wraps syscall.ECONNREFUSED if nothing listens at the address.
func (p *Port) Hold(ctx context.Context, address string) error {
	c, err := p.dial(ctx, address, RequestProtocol)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	c.Read(make([]byte, 1))
	return nil
}

// AwaitDisconnect waits until the connections that the server with this id has opened so far have ended. It reports false if ctx
// ends first.
func (p *Port) AwaitDisconnect(ctx context.Context, id string) bool {
	p.mu.Lock()
	conns := slices.Collect(maps.Keys(p.conns))
	p.mu.Unlock()
	for _, c := range conns {
		if !c.accepted || c.ID != id {
			continue
		}
		select {
		case <-c.closed:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// Distrust closes the connections that were opened with a secret or CA that the Identity no longer accepts. It returns
// their number.
func (p *Port) Distrust() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := len(p.conns)
	for c := range p.conns {
		if !p.cfg.Identity.Trusts(c.Conn) {
			p.closeLocked(c)
		}
	}
	return before - len(p.conns)
}

// start runs a task that Close waits for.
func (p *Port) start(task func()) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		return net.ErrClosed
	}
	p.tasks.Go(task)
	return nil
}

// Close closes all connections and returns when all goroutines of the port have ended.
func (p *Port) Close() {
	p.ln.Close() // must be first: nodes that lose their connection check whether this port still listens
	p.mu.Lock()
	p.cancel()
	for c := range p.conns {
		p.closeLocked(c)
	}
	p.mu.Unlock()
	p.tasks.Wait()
}

// A conn is a connection whose other end has proved its identity.
type conn struct {
	*trust.Conn
	port     *Port
	accepted bool          // the other end has opened it
	closed   chan struct{} // closed by closeLocked
}

// register adds a connection to conns. It closes the connection and returns an error if the port is closed, or if the
// connection's secret or CA was removed since the handshake.
func (p *Port) register(proved *trust.Conn, accepted bool) (*conn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := &conn{
		Conn:     proved,
		port:     p,
		accepted: accepted,
		closed:   make(chan struct{}),
	}
	p.conns[c] = struct{}{}
	if p.ctx.Err() != nil || !p.cfg.Identity.Trusts(proved) {
		p.closeLocked(c)
		return nil, net.ErrClosed
	}
	return c, nil
}

// closeLocked closes a connection without TLS's close message, which could block.
func (p *Port) closeLocked(c *conn) {
	if _, open := p.conns[c]; open {
		delete(p.conns, c)
		close(c.closed)
	}
	c.NetConn().Close()
}

// Close implements net.Conn. What was written and has not arrived is discarded: a request that was given up must not take effect
// later.
func (c *conn) Close() error {
	if tcp, ok := c.NetConn().(*net.TCPConn); ok {
		tcp.SetLinger(0)
	}
	c.port.mu.Lock()
	defer c.port.mu.Unlock()
	c.port.closeLocked(c)
	return nil
}
