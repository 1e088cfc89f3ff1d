package master

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"syscall"
	"time"
)

// dialInterval is the pause between two attempts to connect to the agent.
const dialInterval = 25 * time.Millisecond

// ErrRefused means that an agent is running but does not accept sockets from this process.
var ErrRefused = errors.New("the agent rejected this front end")

// An Agent is the link to the agent, for use by the front end. While the link is open, the agent accepts connections on the
// front end's listening sockets.
type Agent struct {
	link link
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
		select {
		case <-ctx.Done():
			if op, ok := errors.AsType[*net.OpError](lastErr); ok { // its text repeats the path
				lastErr = op.Err
			}
			return nil, fmt.Errorf("cannot reach the agent at %s: %w", path, lastErr)
		case <-time.After(dialInterval):
		}
	}
}

// WaitForAgent returns when an agent answers at path, when this user has no permission to connect, or when ctx ends.
func WaitForAgent(ctx context.Context, path string) {
	for ctx.Err() == nil {
		if a, err := connect(ctx, path, &Hello{}, nil); err == nil || errors.Is(err, ErrRefused) || errors.Is(err, fs.ErrPermission) {
			a.Close()
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(4 * dialInterval):
		}
	}
}

func connect(ctx context.Context, path string, hello *Hello, sockets []int) (*Agent, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	a := &Agent{link: link{conn: conn.(*net.UnixConn)}}
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if err = a.link.send(&message{Hello: hello}, sockets...); err == nil {
		var m message
		if m, _, err = a.link.receive(); err == nil && m.Refused != "" {
			err = fmt.Errorf("%w: %s", ErrRefused, m.Refused)
		}
	}
	if err != nil {
		a.Close()
		return nil, err
	}
	return a, nil
}

// Serve handles requests of the agent until the link ends or ctx ends. dial connects to the stock proxymap(8). warn
// writes to the log of Postfix.
func (a *Agent) Serve(ctx context.Context, dial func() (net.Conn, error), warn func(text string)) {
	a.ServeWithDeferrals(ctx, dial, warn, func(time.Time) {})
}

// ServeWithDeferrals is like Serve, and also calls deferred when the agent reports that it has deferred a lookup.
func (a *Agent) ServeWithDeferrals(ctx context.Context, dial func() (net.Conn, error), warn func(text string), deferred func(at time.Time)) {
	defer context.AfterFunc(ctx, a.Close)()
	for {
		a.link.conn.SetReadDeadline(time.Now().Add(linkTimeout)) // treat a stopped agent (SIGSTOP) as ended
		m, _, err := a.link.receive()
		switch {
		case err != nil:
			return
		case m.Log != "":
			warn(m.Log)
		case m.Dial != 0:
			a.sendStockConn(m.Dial, dial)
		case !m.FirstDeferral.IsZero():
			deferred(m.FirstDeferral)
		}
	}
}

// sendStockConn sends the agent a connection to the stock service, or the error.
func (a *Agent) sendStockConn(number int, dial func() (net.Conn, error)) {
	conn, err := dial()
	if err == nil {
		defer conn.Close()
		var raw syscall.RawConn
		if raw, err = conn.(syscall.Conn).SyscallConn(); err == nil {
			raw.Control(func(fd uintptr) { a.link.send(&message{Dial: number}, int(fd)) })
			return
		}
	}
	a.link.send(&message{Dial: number, Error: err.Error()})
}

// Close ends the link. The agent then stops accepting on the listening sockets, but answers the requests that it has
// received. a may be nil.
func (a *Agent) Close() {
	if a != nil {
		a.link.conn.Close()
	}
}
