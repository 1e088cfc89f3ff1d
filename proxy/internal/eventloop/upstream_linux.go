package eventloop

// This file lets a client of the event loop wait for an upstream: a socket on which its handler has forwarded a request to another server.
//
// A relay with SQL tables forwards dozens of lookups for each message, over a few pooled sockets. So a wait must cost no system call:
//
//   - An upstream stays registered with epoll between its requests, until the kernel drops it when it is closed. The registration is
//     edge-triggered, so the loop can ignore the events of an upstream that nobody awaits.
//   - One timer finds all slow replies, because starting a timer for each request would wake a thread of the Go runtime.

import (
	"time"

	"postraft/proxy/internal/nonblock"
)

// sweepInterval is how often the loop looks for slow replies. A client is handed back after one to two intervals, because only its
// goroutine enforces the real timeouts.
const sweepInterval = 100 * time.Millisecond

// An upstream is a socket that has been registered with epoll. The loop never reads or closes it.
type upstream struct {
	socket   *nonblock.Socket
	waiter   *client // nil between requests
	wasSwept bool    // a sweep has already seen this wait
}

// awaitLocked makes the loop advance a client when data arrives on a socket.
func (l *Loop) awaitLocked(c *client, socket *nonblock.Socket) error {
	u := l.upstreams[socket.FD()]
	if u == nil || u.socket != socket { // The number of a closed descriptor is used again.
		if err := l.poller.watchUpstream(socket.FD()); err != nil {
			return err
		}
		u = &upstream{socket: socket}
		l.upstreams[socket.FD()] = u
	}
	u.waiter = c
	u.wasSwept = false
	c.awaited = u
	l.scheduleSweepLocked()
	return nil
}

// stopAwaiting undoes awaitLocked. It does nothing if the client awaits no upstream.
func (c *client) stopAwaiting() {
	if c.awaited != nil {
		c.awaited.waiter = nil
		c.awaited = nil
	}
}

func (l *Loop) scheduleSweepLocked() {
	if l.sweepTimer == nil {
		l.sweepTimer = time.AfterFunc(sweepInterval, l.sweep)
	}
}

// sweep hands back the clients that have been waiting since the previous sweep.
func (l *Loop) sweep() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sweepTimer = nil
	for _, u := range l.upstreams {
		if u.waiter == nil {
			continue
		}
		if u.wasSwept {
			l.removeLocked(u.waiter)
			continue
		}
		u.wasSwept = true
		l.scheduleSweepLocked()
	}
}
