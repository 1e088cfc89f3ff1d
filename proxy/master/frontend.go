package master

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict/base/throttle"
	"postraft/dict/base/wait"
)

// maxMainCfAge is the age at which the main.cf settings that a front end has sent may be out of date.
const maxMainCfAge = time.Second

// ErrGone means that the front end has ended. master(8) starts another one when a client connects.
var ErrGone = errors.New("the front end has disconnected")

var (
	errUnresponsive = errors.New("its process does not respond")
	errNoPrivate    = errors.New("the front end cannot start a proxymap(8) for the agent")
)

// FrontEnds accepts the links of front ends, which send their listening sockets to this agent.
type FrontEnds struct {
	// Serve accepts connections from front.Listeners until ctx ends, and closes them.
	Serve  func(ctx context.Context, front *FrontEnd)
	Logger *slog.Logger

	// Ready reports whether the agent answers lookups now; see Hello.Standby. Nil means that it always does.
	Ready func() bool

	links sync.WaitGroup // goroutines that read from and write to links
	mu    sync.Mutex
	open  map[*FrontEnd]struct{} // guarded by mu; nil after Close

	lastDeferrals map[string]time.Time // by configuration directory; guarded by mu; may be nil
}

// A FrontEnd is the agent's end of a link.
type FrontEnd struct {
	Hello
	Listeners []net.Listener

	link      link
	outbox    *outbox
	requests  throttle.Backlog[string]
	connected time.Time
	gone      chan struct{} // closed when the link has ended

	// These are the first and the last call of NoteDeferral.
	deferred     atomic.Pointer[time.Time]
	lastDeferred atomic.Pointer[time.Time]

	isAgentReady func() bool
	lastClient   atomic.Uint64 // number of the last connection that was shared

	dialing    wait.Lock // is held during DialStock, so that there is one request at a time
	lastDial   int       // number of the last request for a connection; guarded by dialing
	stockConns chan stockConn
}

func newFrontEnd(conn *net.UnixConn, isAgentReady func() bool) *FrontEnd {
	return &FrontEnd{
		link:         link{conn: conn},
		outbox:       newOutbox(),
		requests:     throttle.Backlog[string]{MaxBytes: maxRequestBytes, ReadyCh: make(chan struct{}, 1)},
		connected:    time.Now(),
		gone:         make(chan struct{}),
		isAgentReady: isAgentReady,
		dialing:      wait.NewLock(),
		stockConns:   make(chan stockConn, 1),
	}
}

// A stockConn is the reply to a request for a connection to the stock service.
type stockConn struct {
	number int // of the request
	conn   net.Conn
	err    error
}

// Run accepts links on ln until ctx ends. When it returns, the requests of all clients are answered and no sockets are
// accepted on any more. The links stay open until Close, so that the front ends do not look for the next agent too
// soon.
func (f *FrontEnds) Run(ctx context.Context, ln net.Listener) error {
	f.mu.Lock()
	f.open = map[*FrontEnd]struct{}{}
	f.mu.Unlock()
	var serving sync.WaitGroup
	defer serving.Wait()
	return throttle.Accept(ctx, ln, func(conn net.Conn) {
		front := newFrontEnd(conn.(*net.UnixConn), f.isReady)
		if err := front.checkRoot(); err != nil { // checked before the next Accept, so that other users hold one descriptor at most
			f.refuse(front, err)
			return
		}
		serving.Go(func() { f.handle(ctx, front) })
	}, func(err error) { f.Logger.Warn("cannot accept a front end", "err", err) })
}

// Close ends all links. The front ends end with them.
func (f *FrontEnds) Close() {
	f.mu.Lock()
	for front := range f.open {
		front.link.conn.Close()
	}
	f.open = nil
	f.mu.Unlock()
	f.links.Wait()
}

// handle serves one front end until its link ends or ctx ends.
func (f *FrontEnds) handle(ctx context.Context, front *FrontEnd) {
	if err := front.readHello(); err != nil {
		f.refuse(front, err)
		return
	}
	if front.Standby && !f.isReady() {
		f.refuse(front, ErrNotReady)
		return
	}
	if front.link.send(&message{}) != nil {
		front.close()
		return
	}
	f.mu.Lock()
	if f.open == nil {
		f.mu.Unlock()
		front.close()
		return
	}
	f.open[front] = struct{}{}
	f.links.Add(2)
	f.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer f.links.Done()
		defer close(front.gone)
		front.readStockConns()
		f.mu.Lock()
		f.noteLastDeferralLocked(front)
		delete(f.open, front)
		f.mu.Unlock()

		// The listeners close before the link, because the front end then connects to them in order to get a successor.
		cancel()
		front.close()
	}()
	go func() {
		defer f.links.Done()
		front.sendMessages()
		if unsent := front.discardRequests(); unsent > 0 {
			f.Logger.Info("request lines were dropped, because the front end has disconnected", "service", front.Service, "lines", unsent)
		}
	}()
	f.Logger.Info("front end connected", "service", front.Service, "pid", front.PID)
	f.Serve(ctx, front)
	f.Logger.Info("front end disconnected", "service", front.Service, "pid", front.PID)
}

func (f *FrontEnd) checkRoot() error {
	uid, _, err := Peer(f.link.conn)
	if err != nil {
		return fmt.Errorf("get peer credentials: %w", err)
	}
	if uid != 0 {
		return errors.New("only root may pass listening sockets")
	}
	return nil
}

// refuse tells the front end why its sockets are not accepted, and ends the link.
func (f *FrontEnds) refuse(front *FrontEnd, why error) {
	notReady := errors.Is(why, ErrNotReady) || !f.isReady()
	front.link.send(&message{Refused: why.Error(), NotReady: notReady})
	front.close()
}

func (f *FrontEnds) isReady() bool { return f.Ready == nil || f.Ready() }

// readHello receives the first message with the listening sockets.
func (f *FrontEnd) readHello() error {
	f.link.conn.SetReadDeadline(time.Now().Add(linkTimeout))
	m, fds, err := f.link.receive()
	if err != nil {
		return fmt.Errorf("receive the hello of a front end: %w", err)
	}
	f.link.conn.SetReadDeadline(time.Time{})
	for _, fd := range fds {
		file := os.NewFile(uintptr(fd), "passed socket")
		ln, e := net.FileListener(file)
		file.Close()
		if e != nil {
			err = fmt.Errorf("use the passed listening socket: %w", e)
			continue
		}
		f.Listeners = append(f.Listeners, ln)
	}
	if m.Hello == nil || len(fds) == 0 {
		err = errors.New("the first message of a front end must have a hello and sockets")
	}
	if err != nil {
		return err
	}
	f.Hello = *m.Hello
	return nil
}

func (f *FrontEnd) close() {
	for _, ln := range f.Listeners {
		ln.Close()
	}
	f.link.conn.Close()
}

// readStockConns receives connections to the stock service until the link ends.
func (f *FrontEnd) readStockConns() {
	for {
		m, fds, err := f.link.receive()
		if err != nil {
			return
		}
		d := stockConn{number: m.Dial, err: errors.New(m.Error)}
		if len(fds) == 1 {
			file := os.NewFile(uintptr(fds[0]), "stock proxymap")
			d.conn, d.err = net.FileConn(file)
			file.Close()
		} else {
			closeAll(fds)
		}
		select {
		case old := <-f.stockConns: // DialStock no longer waits for it
			old.close()
		default:
		}
		f.stockConns <- d // nobody else sends
	}
}

func (d stockConn) close() {
	if d.conn != nil {
		d.conn.Close()
	}
}

// DialStock returns a connection to the stock proxymap(8), which the front end opens. It returns ErrGone if the link
// has ended. It waits only a few seconds for a front end that does not respond, because a Postfix process waits meanwhile.
func (f *FrontEnd) DialStock(ctx context.Context) (net.Conn, error) {
	return f.dial(ctx, &message{})
}

// DialPrivate is like DialStock, but the connection leads to a process that serves nobody else, and that ends when the connection is
// closed. It is for the agent's own lookups, whose failures must not affect mail.
func (f *FrontEnd) DialPrivate(ctx context.Context) (net.Conn, error) {
	return f.dial(ctx, &message{Private: true})
}

// dial numbers a request for a connection, sends it, and waits for the reply.
func (f *FrontEnd) dial(ctx context.Context, request *message) (net.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, linkTimeout, errUnresponsive)
	defer cancel()
	if err := f.dialing.Acquire(ctx); err != nil {
		return nil, fmt.Errorf("wait for a connection from the front end: %w", err)
	}
	defer f.dialing.Release()

	f.lastDial++
	request.Dial = f.lastDial
	f.outbox.offer(request) // A request that is refused ends below, like one that gets no reply.
	for {
		select {
		case <-f.gone:
			return nil, ErrGone
		case <-ctx.Done():
			return nil, fmt.Errorf("wait for a connection from the front end: %w", context.Cause(ctx))
		case d := <-f.stockConns:
			if d.number == f.lastDial {
				return d.conn, d.err
			}
			d.close() // reply to an earlier request that was given up
		}
	}
}

// Warn writes a warning to the log of the front end's Postfix. It never blocks.
func (f *FrontEnd) Warn(text string) { f.outbox.offer(&message{Log: text}) }

// EndIfOld ends the link if it is older than maxMainCfAge or the front end has exited, so that the next front end reads
// main.cf again. It reports whether it did.
func (f *FrontEnd) EndIfOld() bool {
	// f.gone is closed only some time after the front end has exited.
	if time.Since(f.connected) < maxMainCfAge && !f.link.hasEnded() {
		return false
	}
	f.link.conn.Close()
	return true
}
