package eventloop

// A connection passes through the event loop in three steps:
//
//  1. Its goroutine calls Serve, which adds it to the loop and waits.
//  2. Whenever its socket is readable, the loop reads, lets the Handler advance, and writes (round_linux.go).
//  3. The loop meets something for which it would have to wait. It removes the connection, and Serve returns. Unanswered requests and
//     unsent replies are still in the Handler's buffers.
//
// Invariant: a Handler has one user at a time. While its connection is in Loop.clients, that is whoever holds Loop.mu. At all other times
// it is the connection's goroutine.
//
// The loop reports no error of a socket, because the goroutine meets it again at its next read or write.

import (
	"sync"
	"time"

	"postraft/proxy/internal/nonblock"
)

// A Loop serves the connections that are handed to it.
type Loop struct {
	poller  *epoller
	running sync.WaitGroup // waits for run

	mu         sync.Mutex        // guards the fields below, and all clients and upstreams
	clients    map[int]*client   // by descriptor
	upstreams  map[int]*upstream // by descriptor
	sweepTimer *time.Timer       // calls sweep; never nil while a client awaits an upstream
}

// A client is a connection while the loop serves it.
type client struct {
	socket    *nonblock.Socket
	handler   Handler
	awaited   *upstream     // nil unless the handler waits for the reply to a forwarded request
	removedCh chan struct{} // closed when the loop no longer uses the client
	hasTurn   bool          // the client takes part in the current round
}

// start starts the goroutine of a loop. The caller must call stop.
func start() (*Loop, error) {
	poller, err := newEpoller()
	if err != nil {
		return nil, err
	}
	l := &Loop{poller: poller, clients: map[int]*client{}, upstreams: map[int]*upstream{}}
	l.running.Go(l.run)
	return l, nil
}

// stop ends the loop and waits for it. All calls of Serve must have returned.
func (l *Loop) stop() {
	l.poller.interrupt()
	l.running.Wait()
	l.poller.close()

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sweepTimer != nil {
		l.sweepTimer.Stop()
	}
}

// Serve lets the loop serve a connection. It returns when the connection needs its own goroutine again, which may be at once, or when
// it receives from recallCh.
func (l *Loop) Serve(socket *nonblock.Socket, handler Handler, recallCh <-chan struct{}) {
	c := &client{socket: socket, handler: handler, removedCh: make(chan struct{})}
	if err := l.add(c); err != nil {
		return
	}
	select {
	case <-c.removedCh:
	case <-recallCh:
		l.mu.Lock()
		defer l.mu.Unlock()
		l.removeLocked(c)
	}
}

func (l *Loop) add(c *client) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.poller.watch(c.socket.FD()); err != nil {
		return err
	}
	l.clients[c.socket.FD()] = c

	// The handler may already have answered or forwarded a request.
	first := turn{client: c}
	first.err = l.advanceLocked(c)
	l.endTurnLocked(first)
	return nil
}

// removeLocked hands a client back to its goroutine. It does nothing if that has happened already.
func (l *Loop) removeLocked(c *client) {
	fd := c.socket.FD()
	if l.clients[fd] != c {
		return
	}
	c.stopAwaiting()
	delete(l.clients, fd)
	l.poller.unwatch(fd)
	close(c.removedCh)
}
