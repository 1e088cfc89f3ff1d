package master

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"time"

	"postraft/dict/base/wait"
	"postraft/proxy/internal/nonblock"
)

// dialInterval is the pause between two attempts to connect to the agent.
const dialInterval = 25 * time.Millisecond

// ErrRefused means that an agent is running but does not accept sockets from this process.
var ErrRefused = errors.New("the agent rejected this front end")

// ErrNotReady means that an agent is running, but would defer lookups that the front end can answer from the standby copy.
var ErrNotReady = errors.New("the agent has not caught up with its cluster yet")

// An Agent is the link to the agent, for use by the front end. While the link is open, the agent accepts connections on the
// front end's listening sockets.
type Agent struct {
	// Private answers FrontEnd.DialPrivate. If it is nil when Serve is called, such requests fail.
	// It must not block, because the requests for Postfix's mail wait meanwhile.
	Private func() (net.Conn, error)

	// RequestLog gets the lines that Hello.Verbose asks for, and the number of lines that the agent has dropped since the previous call.
	// It must not block. If it is nil when Serve is called, the lines are discarded.
	RequestLog func(lines []string, dropped int)

	link       link
	maxSilence time.Duration // see the constant; tests shorten it
}

// FindAgent connects to the agent at path and sends it the listening sockets. It tries until ctx ends or the agent
// refuses.
func FindAgent(ctx context.Context, path string, hello *Hello, sockets []int) (*Agent, error) {
	var lastErr error
	for {
		a, err := connect(ctx, path, hello, sockets)
		if err == nil || errors.Is(err, ErrRefused) {
			return a, err
		}
		if timeout, ok := errors.AsType[net.Error](err); lastErr == nil || !ok || !timeout.Timeout() { // not that ctx ended
			lastErr = err
		}
		if !wait.Sleep(ctx, dialInterval) {
			if errors.Is(lastErr, ErrNotReady) {
				return nil, lastErr
			}
			if op, ok := errors.AsType[*net.OpError](lastErr); ok { // its text repeats the path
				lastErr = op.Err
			}
			return nil, fmt.Errorf("cannot reach the agent at %s: %w", path, lastErr)
		}
	}
}

// WaitForAgent returns when an agent answers at path, when this user has no permission to connect, or when ctx ends.
func WaitForAgent(ctx context.Context, path string) {
	probeAgent(ctx, path, &Hello{})
}

// WaitForReadyAgent is like WaitForAgent, but keeps waiting while the agent would defer lookups.
func WaitForReadyAgent(ctx context.Context, path string) {
	probeAgent(ctx, path, &Hello{Standby: true})
}

// probeAgent offers the agent no sockets until it refuses them, which shows that it is running.
func probeAgent(ctx context.Context, path string, hello *Hello) {
	for ctx.Err() == nil {
		if a, err := connect(ctx, path, hello, nil); err == nil || errors.Is(err, ErrRefused) || errors.Is(err, fs.ErrPermission) {
			a.Close()
			return
		}
		wait.Sleep(ctx, 4*dialInterval)
	}
}

func connect(ctx context.Context, path string, hello *Hello, sockets []int) (*Agent, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	a := &Agent{link: link{conn: conn.(*net.UnixConn)}, maxSilence: maxSilence}
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if err := a.offer(hello, sockets); err != nil {
		a.Close()
		return nil, err
	}
	if !stop() {
		a.Close() // The expired deadline has made the link unusable.
		return nil, ctx.Err()
	}
	return a, nil
}

// offer sends the first message, and returns nil if the agent accepts the sockets.
func (a *Agent) offer(hello *Hello, sockets []int) error {
	if err := a.link.send(&message{Hello: hello}, sockets...); err != nil {
		return err
	}
	reply, fds, err := a.link.receive()
	closeAll(fds)
	switch {
	case err != nil:
		return err
	case reply.NotReady && hello.Standby:
		return ErrNotReady
	case reply.Refused != "":
		return fmt.Errorf("%w: %s", ErrRefused, reply.Refused)
	}
	return nil
}

// Serve handles requests of the agent until the link ends or ctx ends. dial connects to the stock proxymap(8). warn
// writes to the log of Postfix, and should not block.
// deferred is called when the agent reports that it has deferred a lookup.
func (a *Agent) Serve(ctx context.Context, dial func() (net.Conn, error), warn func(text string), deferred func(at time.Time)) {
	clients := heldClients{}
	defer clients.releaseAll()
	defer a.Close()

	// A working agent answers the end of its input by ending the link. Waiting for that finds out whether it hangs.
	stop := context.AfterFunc(ctx, func() { a.link.conn.CloseWrite() })
	defer stop()
	for {
		a.link.conn.SetReadDeadline(time.Now().Add(a.maxSilence))
		m, fds, err := a.link.receive()
		if m.Accepted != 0 && len(fds) == 1 {
			clients[m.Accepted] = fds[0]
			continue
		}
		closeAll(fds)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			clients.disconnectAll()
			if warn != nil {
				warn(fmt.Sprintf("the agent has not responded for %v, so its clients were disconnected and will try again", a.maxSilence))
			}
			return
		case err != nil:
			return
		case m.Closed != 0:
			clients.release(m.Closed)
		case m.Log != "":
			warn(m.Log)
		case len(m.Requests) > 0 && a.RequestLog != nil:
			a.RequestLog(m.Requests, m.DroppedRequests)
		case m.Dial != 0 && m.Private:
			a.sendStockConn(m.Dial, a.dialPrivate)
		case m.Dial != 0:
			a.sendStockConn(m.Dial, dial)
		case !m.FirstDeferral.IsZero():
			deferred(m.FirstDeferral)
		}
	}
}

func (a *Agent) dialPrivate() (net.Conn, error) {
	if a.Private == nil {
		return nil, errNoPrivate
	}
	return a.Private()
}

// sendStockConn sends the agent a connection to the stock service, or the error.
func (a *Agent) sendStockConn(number int, dial func() (net.Conn, error)) {
	conn, err := dial()
	if err == nil {
		defer conn.Close()
		err = nonblock.WithDescriptor(conn, func(fd int) error { return a.link.send(&message{Dial: number}, fd) })
	}
	if err != nil {
		a.link.send(&message{Dial: number, Error: err.Error()})
	}
}

// Close ends the link. The agent then stops accepting on the listening sockets, but answers the requests that it has
// received. a may be nil.
func (a *Agent) Close() {
	if a != nil {
		a.link.conn.Close()
	}
}
