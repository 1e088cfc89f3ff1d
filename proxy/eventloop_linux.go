package proxy

// The event loop answers the cheap lookups of many connections from one goroutine. Postfix sends about 13 lookups for each message,
// with idle gaps between them, so waking up costs more than the lookup. With a goroutine for each connection, a lookup wakes Go's
// network poller twice and its monitor thread once. The loop avoids that by waiting in epoll itself (epoll_linux.go).
//
// Invariant: a connection and its buffers have one user at a time. While the connection is in eventLoop.conns, that user is the
// loop's goroutine, which holds eventLoop.mu during each use. At all other times it is the connection's own goroutine.
//
// A connection passes through the loop in four steps:
//
//  1. The connection's goroutine calls serve, which takes the socket from Go's network poller, adds it to the loop, and waits.
//  2. Whenever the socket is readable, the loop reads, answers and writes (exchange).
//  3. The loop meets work that could block, so it removes the connection and wakes its goroutine. Closing or draining the socket
//     wakes that goroutine too.
//  4. serve removes the connection if the loop has not, and returns the socket to Go's network poller. Unanswered requests and
//     unsent replies are still in the buffers of the connection.

import (
	"errors"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// An eventLoop serves the connections that are handed to it. Its goroutine must never block on one of them.
type eventLoop struct {
	poller  *epoller
	running sync.WaitGroup // waits for run

	mu    sync.Mutex    // guards conns, and is held while the loop uses one of them
	conns map[int]*conn // by descriptor; the poller watches exactly these
}

// startEventLoop starts the goroutine of a loop. The caller must call stop.
func startEventLoop() (*eventLoop, error) {
	poller, err := newEpoller()
	if err != nil {
		return nil, err
	}
	l := &eventLoop{poller: poller, conns: map[int]*conn{}}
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
	// Go's network poller watches a descriptor until it is closed. So the loop gets a duplicate, and the original is closed.
	fd, err := duplicate(c.socket.stream)
	if err != nil {
		return
	}
	c.socket.stream.Close()
	c.socket.setStream(nil)

	if err := l.add(fd, c); err == nil {
		<-c.socket.recall
		l.remove(fd)
	}

	// The new file owns the descriptor, and registers it with Go's network poller.
	c.socket.setStream(os.NewFile(uintptr(fd), "proxymap client"))
}

// duplicate returns a new descriptor for the socket of a stream. Like the original, it is non-blocking.
func duplicate(s stream) (int, error) {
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
	return fd, dupErr
}

// add makes the loop the user of a connection.
func (l *eventLoop) add(fd int, c *conn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.poller.watch(fd); err != nil {
		return err
	}
	l.conns[fd] = c
	return nil
}

// remove takes a connection from the loop. Once it returns, the loop no longer uses the connection.
func (l *eventLoop) remove(fd int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeLocked(fd)
}

// removeLocked is remove for a caller that holds l.mu. It does nothing if the connection was removed already.
func (l *eventLoop) removeLocked(fd int) {
	if l.conns[fd] == nil {
		return
	}
	delete(l.conns, fd)
	l.poller.unwatch(fd)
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

// handleReadable serves the connection with this descriptor, and hands it back if it needs its own goroutine.
func (l *eventLoop) handleReadable(fd int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.conns[fd]
	if c == nil {
		return // The connection was removed after the poller had reported it.
	}
	if keep := exchange(fd, c); !keep {
		l.removeLocked(fd)
		c.socket.wakeOwner()
	}
}

// exchange reads from the socket once, answers the cheap requests, and writes once. It reports whether the loop can keep the
// connection. The loop cannot keep it if a request is not cheap, if the client is slow to read, or if the socket has ended or failed.
//
// exchange does not report errors of the socket. The connection's goroutine meets them again at its next read or write.
func exchange(fd int, c *conn) (keep bool) {
	// c.in is empty here: conn.fitsEventLoop and conn.answerInline both check that.
	received, errno := rawReceive(fd, c.in[len(c.in):cap(c.in)])
	if errno == unix.EAGAIN {
		return true // There is nothing to read after all.
	}
	if errno != 0 || received == 0 {
		return false
	}
	c.in = c.in[:len(c.in)+received]

	answeredAll := c.answerInline()
	c.waitingSince.Store(c.arrived.UnixNano()) // Answering took only microseconds, so the clock is not read again.

	if len(c.out) > 0 {
		sent, errno := rawSend(fd, c.out)
		if errno != 0 {
			return false
		}
		unsent := copy(c.out, c.out[sent:])
		c.out = c.out[:unsent]
	}
	return answeredAll && len(c.out) == 0
}
