package proxy

// The event loop answers the cheap lookups of many connections from one goroutine. Postfix sends about 13 lookups for each message,
// with idle gaps between them, so waking up costs more than the lookup. With a goroutine for each connection, a lookup wakes Go's
// network poller twice and its monitor thread once. The loop avoids that by waiting in epoll itself (epoll_linux.go).
//
// Invariant: a connection and its buffers have one user at a time. While the connection is in eventLoop.clients, that user is
// whoever holds eventLoop.mu, usually the loop's goroutine. At all other times it is the connection's own goroutine.
//
// A connection passes through the loop in four steps:
//
//  1. The connection's goroutine calls serve, which takes the socket from Go's network poller, adds it to the loop, and waits.
//  2. Whenever the socket is readable, the loop reads, answers and writes (handleRequestLocked). It forwards a lookup in a table
//     that is not a raft table (loopforward_linux.go).
//  3. The loop meets work that could block, so it removes the connection and wakes its goroutine. Closing or draining the socket
//     wakes that goroutine too.
//  4. serve removes the connection if the loop has not, and returns the socket to Go's network poller. Unanswered requests and
//     unsent replies are still in the buffers of the connection.

import (
	"cmp"
	"errors"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// An eventLoop serves the connections that are handed to it. Its goroutine must never block on one of them.
type eventLoop struct {
	poller  *epoller
	running sync.WaitGroup // waits for run

	// The poller watches exactly the keys of these maps.
	mu        sync.Mutex          // guards both, and is held while the loop uses a client
	clients   map[int]*loopClient // by the client's descriptor
	upstreams map[int]*loopClient // by the descriptor on which the client's reply from the stock service will arrive
}

// A loopClient is a connection while the loop serves it.
type loopClient struct {
	*conn
	fd         int
	replyTimer *time.Timer // see loopReplyTimeout; nil before the first forwarded lookup
}

// startEventLoop starts the goroutine of a loop. The caller must call stop.
func startEventLoop() (*eventLoop, error) {
	poller, err := newEpoller()
	if err != nil {
		return nil, err
	}
	l := &eventLoop{poller: poller, clients: map[int]*loopClient{}, upstreams: map[int]*loopClient{}}
	l.running.Go(l.run)
	return l, nil
}

// stop ends the loop and waits for it. All calls of serve must have returned.
func (l *eventLoop) stop() {
	l.poller.interrupt()
	l.running.Wait()
	l.poller.close()
}

// serve hands a connection to the loop, and returns when the connection needs its own goroutine again. If the loop cannot take
// the connection, serve returns at once. That is not a failure, because the connection's goroutine can answer every request.
func (l *eventLoop) serve(c *conn) {
	fd, err := detach(c.socket.stream)
	if err != nil {
		return
	}
	c.socket.setStream(nil)

	client := &loopClient{conn: c, fd: fd}
	if keep := l.add(client); keep {
		<-c.socket.recall
		l.remove(client)
	}

	// The new file owns the descriptor, and registers it with Go's network poller.
	c.socket.setStream(os.NewFile(uintptr(fd), "proxymap client"))
}

// detach takes a socket from Go's network poller, which watches a descriptor until it is closed. So detach closes the stream, and returns
// a duplicate of its descriptor, which is non-blocking too. After an error the stream is still open.
func detach(s stream) (int, error) {
	socket, ok := s.(syscall.Conn)
	if !ok {
		return 0, errors.ErrUnsupported
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0, err
	}
	var fd int
	var dupErr error
	err = raw.Control(func(original uintptr) {
		fd, dupErr = unix.FcntlInt(original, unix.F_DUPFD_CLOEXEC, 0)
	})
	if err != nil {
		return 0, err
	}
	if dupErr != nil {
		return 0, dupErr
	}
	s.Close()
	return fd, nil
}

// add makes the loop the user of a client, and forwards the lookup that may be waiting in its buffer. It reports whether the loop can
// keep the client.
func (l *eventLoop) add(c *loopClient) (keep bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.poller.watch(c.fd); err != nil {
		return false
	}
	l.clients[c.fd] = c
	if len(c.in) > 0 && !l.forwardLocked(c) {
		l.removeLocked(c)
		return false
	}
	return true
}

// remove takes a client from the loop. Once it returns, the loop no longer uses the connection.
func (l *eventLoop) remove(c *loopClient) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeLocked(c)
}

// removeLocked is remove for a caller that holds l.mu. It does nothing if the client was removed already.
func (l *eventLoop) removeLocked(c *loopClient) {
	if l.clients[c.fd] == nil {
		return
	}
	l.unwatchUpstreamLocked(c)
	delete(l.clients, c.fd)
	l.poller.unwatch(c.fd)
}

// run is the goroutine of the loop. It returns after stop has interrupted the poller.
func (l *eventLoop) run() {
	for {
		for _, event := range l.poller.wait() {
			if l.poller.isInterrupt(event) {
				return
			}
			l.handleReadable(int(event.Fd))
		}
	}
}

// handleReadable serves the client to which a descriptor belongs, and hands it back if it needs its own goroutine.
//
// The loop does not report errors of a socket. The connection's goroutine meets them again at its next read or write.
func (l *eventLoop) handleReadable(fd int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := cmp.Or(l.clients[fd], l.upstreams[fd])
	if c == nil {
		return // The client was removed after the poller had reported it.
	}
	var keep bool
	if fd == c.fd {
		keep = l.handleRequestLocked(c)
	} else {
		keep = l.handleReplyLocked(c)
	}
	if !keep {
		l.removeLocked(c)
		c.socket.wakeOwner()
	}
}

// handleRequestLocked reads once from a client, answers the cheap requests, and writes once. It reports whether the loop can keep the
// client. The loop cannot keep it if a request could block, if the client is slow to read, or if the socket has ended or failed.
func (l *eventLoop) handleRequestLocked(c *loopClient) (keep bool) {
	if len(c.in) > 0 {
		return false // The client has hung up, or sent more, while its lookup is being forwarded.
	}
	received, errno := rawReceive(c.fd, c.in[:cap(c.in)])
	if errno == unix.EAGAIN {
		return true // There is nothing to read after all.
	}
	if errno != 0 || received == 0 {
		return false
	}
	c.in = c.in[:received]

	c.answerInline()
	if !c.sendReplies() {
		return false
	}
	return len(c.in) == 0 || l.forwardLocked(c)
}

// sendReplies writes once to the client, and reports whether all replies are sent.
func (c *loopClient) sendReplies() (all bool) {
	c.waitingSince.Store(c.arrived.UnixNano()) // That is recent enough, so the clock is not read again.
	if len(c.out) == 0 {
		return true
	}
	sent, errno := rawSend(c.fd, c.out)
	if errno != 0 {
		return false
	}
	unsent := copy(c.out, c.out[sent:])
	c.out = c.out[:unsent]
	return unsent == 0
}
