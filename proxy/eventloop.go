package proxy

// This file hands a connection to the event loop, which serves many connections from one goroutine at a lower cost. The loop has no code
// of its own for requests. It calls conn.answerPending, as the connection's goroutine does, but with nonblock.NoWait.

import (
	"errors"
	"time"

	"postraft/proxy/internal/eventloop"
	"postraft/proxy/internal/nonblock"
)

// maxLoopOutput limits the replies that the event loop collects for one connection, in bytes. The reply buffer then remains too small to
// count towards Config.MaxMemory.
const maxLoopOutput = maxKeptOutput / 4

// serveInLoop lets the event loop serve the connection for as long as it can, which may be not at all. Afterwards the input may hold
// requests for the goroutine. An error means that the connection must end.
func (c *conn) serveInLoop(loop *eventloop.Loop) error {
	hasLargeBuffers := c.reportedMemory > 0
	if loop == nil || hasLargeBuffers || c.socket.isEnding() {
		return nil
	}
	handler := loopHandler{conn: c}
	defer c.waitingSince.Store(0)

	// A handover costs several system calls, so it is worthwhile only if the loop could have served what the client has just sent.
	if _, err := handler.Advance(); err == nil {
		c.socket.serveInLoop(loop, handler)
	}
	return c.flush()
}

// A loopHandler implements eventloop.Handler for a connection.
type loopHandler struct {
	*conn
}

func (h loopHandler) InputSpace() []byte {
	return h.in.space()
}

func (h loopHandler) Received(n int, at time.Time) {
	h.received(n, at)
}

func (h loopHandler) Advance() (upstream *nonblock.Socket, err error) {
	h.waitingSince.Store(0) // A client that waits for the server must not be closed as idle.
	err = h.answerPending(nonblock.NoWait)
	if errors.Is(err, nonblock.ErrWouldBlock) && h.current.query.Awaited() != nil {
		return h.current.query.Awaited(), nil
	}
	if err != nil {
		return nil, err
	}
	if len(h.in.pending()) > 0 {
		return nil, nonblock.ErrWouldBlock // The rest of an incomplete request needs a timeout, which the loop does not have.
	}
	h.waitingSince.Store(h.batch.arrived.UnixNano()) // That time is recent enough, so the clock is not read again.
	return nil, nil
}

func (h loopHandler) Output() []byte {
	return h.out
}

func (h loopHandler) Sent(n int) {
	unsent := copy(h.out, h.out[n:])
	h.out = h.out[:unsent]
}
