package eventloop

// The loop works in rounds. A round serves all clients that one wait has found ready, in three passes:
//
//  1. Read from each client.
//  2. Let each handler answer what it has received.
//  3. Write to each client.
//
// Serving one client after the other would alternate between the kernel and the handlers, each of which would push the other out of the
// processor's caches. In a round, the handlers also share one reading of the clock.
//
// Invariant: a client has at most one turn in a round, and once it has a turn, only endTurnLocked removes it from the loop.

import (
	"errors"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"postraft/proxy/internal/nonblock"
)

// A turn is the part of one client in a round.
type turn struct {
	client   *client
	received int   // bytes read from the client; zero if it has its turn because its upstream has replied
	err      error // why the client must go back to its goroutine
}

// run is the goroutine of the loop. It returns after stop has interrupted the poller.
func (l *Loop) run() {
	for {
		events := l.poller.wait()
		if slices.ContainsFunc(events, l.poller.isInterrupt) {
			return
		}
		l.serveRound(events)
	}
}

func (l *Loop) serveRound(events []unix.EpollEvent) {
	l.mu.Lock()
	defer l.mu.Unlock()

	turns := make([]turn, 0, maxEvents)
	for _, event := range events {
		if next, ok := l.beginTurnLocked(event); ok {
			next.client.hasTurn = true
			turns = append(turns, next)
		}
	}

	now := time.Now()
	for i, t := range turns {
		if t.received > 0 {
			t.client.handler.Received(t.received, now)
		}
		turns[i].err = l.advanceLocked(t.client)
	}

	for _, t := range turns {
		l.endTurnLocked(t)
	}
}

// beginTurnLocked returns the turn of the client that is waiting for a descriptor. An event can be outdated, so there may be no such
// client, or nothing to read.
func (l *Loop) beginTurnLocked(event unix.EpollEvent) (t turn, ok bool) {
	fd := int(event.Fd)
	if isFromUpstream(event) {
		u := l.upstreams[fd]
		if u == nil || u.waiter == nil || u.waiter.hasTurn {
			return turn{}, false
		}
		return turn{client: u.waiter}, true
	}

	c := l.clients[fd]
	if c == nil || c.hasTurn {
		return turn{}, false // The next wait reports the socket again if it is still readable.
	}
	if c.awaited != nil {
		l.removeLocked(c) // The client has hung up, or sent more, before it has got its reply.
		return turn{}, false
	}
	n, err := c.socket.Receive(c.handler.InputSpace())
	if errors.Is(err, nonblock.ErrWouldBlock) {
		return turn{}, false
	}
	if err != nil {
		l.removeLocked(c)
		return turn{}, false
	}
	return turn{client: c, received: n}, true
}

// advanceLocked lets a handler work. It fails unless the loop can wait for what the handler needs next.
func (l *Loop) advanceLocked(c *client) error {
	c.stopAwaiting()
	socket, err := c.handler.Advance()
	if err != nil {
		return err
	}
	if socket == nil {
		return nil
	}
	return l.awaitLocked(c, socket)
}

// endTurnLocked sends the output of a client, and hands the client back to its goroutine if anything has failed.
func (l *Loop) endTurnLocked(t turn) {
	t.client.hasTurn = false
	sendErr := t.client.send() // Even after an error, there may be replies to earlier requests.
	if t.err != nil || sendErr != nil {
		l.removeLocked(t.client)
	}
}

// send writes the handler's output, and fails unless the socket takes all of it.
func (c *client) send() error {
	output := c.handler.Output()
	if len(output) == 0 {
		return nil
	}
	n, err := c.socket.Send(output)
	c.handler.Sent(n)
	return err
}
