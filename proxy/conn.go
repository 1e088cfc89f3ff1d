package proxy

// This file serves one connection: it reads requests, lets the session answer them in order, and writes the replies. Unless a comment says
// otherwise, an error means that the connection must end. That is no failure for Postfix, whose clients reconnect when they need to.

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/proxy/internal/eventloop"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// maxKeptOutput is the size of the largest reply buffer that a connection keeps after use, and that does not count towards
// Config.MaxMemory.
const maxKeptOutput = 64 << 10

var errNoMemory = errors.New("the buffers of the clients have reached their limit")

// A conn is the connection of one Postfix process. Its own goroutine serves it, or waits while the event loop does. Other goroutines use
// only socket and the last group of fields.
type conn struct {
	socket  *socket
	session *session

	in      input
	out     []byte  // replies that are not sent yet
	current request // the first request of the input, while it is in progress
	batch   batch   // the requests of the last read

	reportedMemory int // last value passed to clients.setMemory

	waitingSince atomic.Int64 // Unix time in nanoseconds since when the server waits for the client; 0 while it works
	memory       int          // bytes of large buffers; guarded by clients.mu
}

func newConn(stream nonblock.Stream, s *session) *conn {
	c := &conn{socket: newSocket(stream), session: s}
	c.in.init(&s.server.headerBuffers)
	return c
}

// serve answers requests until the client closes the connection. When ctx ends, it answers the requests that were already sent, and then
// returns. loop may be nil.
func (c *conn) serve(ctx context.Context, loop *eventloop.Loop) {
	c.session.counters = c.session.server.counters.connected(c.session.service.Name)
	defer c.session.counters.open.Add(-1)
	c.batch.instanceLookups = c.session.server.counters.lookupsOf(c.session.service.Instance)
	defer c.current.end()
	stop := context.AfterFunc(ctx, c.socket.drain)
	defer stop()

	if c.session.service.Announce {
		c.out = append(c.out, wire.Announcement...)
	}
	for {
		if err := c.flush(); err != nil {
			return
		}
		if err := c.read(); err != nil {
			return
		}
		if err := c.serveInLoop(loop); err != nil {
			return
		}
		if err := c.answerPending(nonblock.MayWait); err != nil {
			return
		}
	}
}

// answerPending answers all complete requests of the input. After nonblock.ErrWouldBlock, the next call continues where this one stopped.
func (c *conn) answerPending(mode nonblock.Mode) error {
	defer c.batch.observe(&c.session.server.counters)
	for {
		var err error
		list, _ := wire.Cut(c.in.pending())
		switch {
		case list != nil:
			err = c.answerList(list, mode)
		case len(c.in.pending()) >= MaxList && mode == nonblock.MayWait:
			err = c.answerTooLong()
		default:
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// answerList answers the attribute list at the start of the input, and discards it.
func (c *conn) answerList(list []byte, mode nonblock.Mode) error {
	r := &c.current
	if !r.isInProgress() {
		parsed, err := wire.ParseRequest(list, c.session.service.version())
		if err != nil && mode == nonblock.NoWait {
			return nonblock.ErrWouldBlock
		}
		if err != nil {
			c.answerMalformed(&parsed, err)
			c.in.discard(len(list))
			return c.limitOutput()
		}
		r.Request = parsed
		r.arrived = c.batch.arrived
	}

	reply, err := c.session.answer(r, mode)
	if err != nil {
		return err
	}
	if mode == nonblock.NoWait && len(c.out)+len(reply.Value) > maxLoopOutput {
		return nonblock.ErrWouldBlock
	}
	c.addReply(&r.Request, &reply)
	c.batch.count(r, reply.Status)
	if r.Op == wire.Open && reply.Status == wire.OK && !r.usesCache() {
		if err := c.createIfMissing(r.table); err != nil {
			return err
		}
	}
	r.end()
	c.in.discard(len(list))
	return c.limitOutput()
}

// addReply adds a reply to the output, and logs the request if the service wants that.
func (c *conn) addReply(request *wire.Request, reply *wire.Reply) {
	c.out = reply.Append(c.out, request)
	if log := c.session.service.LogRequest; log != nil {
		log(describeRequest(request, reply))
	}
}

// createIfMissing creates a raft table that a client of proxywrite has just opened. The client gets its reply first, because an open must
// not wait for a leader.
func (c *conn) createIfMissing(t *table) error {
	if !c.session.service.Write || !t.isLocal() || !t.local.isMissing() {
		return nil
	}
	if err := c.flush(); err != nil {
		return err
	}
	t.local.create()
	return nil
}

// answerMalformed reacts to an error of wire.ParseRequest as proxymap(8) does.
func (c *conn) answerMalformed(r *wire.Request, parseErr error) {
	c.session.counters.malformed.Add(1)
	c.session.warn("malformed", "", "%v, from process %d", parseErr, c.session.pid)
	if !errors.Is(parseErr, wire.ErrNotRequest) {
		reply := wire.Reply{Status: wire.Bad}
		c.addReply(r, &reply)
	}
}

// answerTooLong reads an oversized request to its end, and answers as if the table were unavailable. Closing the connection would make
// Postfix repeat the request every second, forever.
func (c *conn) answerTooLong() error {
	list, err := c.readOutline()
	if err != nil {
		return err
	}
	r, err := wire.ParseRequest(list, c.session.service.version())
	if err != nil {
		c.answerMalformed(&r, err)
		return nil
	}
	c.session.warn("request too long", "", "request for table %q has more than %d bytes: the mail is deferred; "+
		"keep header_size_limit below that, or use the table without proxy:", dict.TrimProxy(string(r.Table)), MaxList)
	reply := c.session.unavailable(&r)
	c.addReply(&r, &reply)
	return nil
}

// readOutline reads and discards the attribute list at the start of the input, and returns its shortened form.
func (c *conn) readOutline() ([]byte, error) {
	var outline wire.Outline
	for {
		list, rest := outline.Add(c.in.pending())
		c.in.discard(len(c.in.pending()) - len(rest))
		if list != nil {
			return list, nil
		}
		if err := c.readWithinRequest(); err != nil {
			return nil, err
		}
	}
}

// read waits for data from the client, and adds it to the input. A client may be idle between requests, but not within one.
func (c *conn) read() error {
	if len(c.in.pending()) > 0 {
		return c.readWithinRequest()
	}
	return c.readWithoutTimeout()
}

func (c *conn) readWithinRequest() error {
	stall := time.AfterFunc(c.session.service.timeout(), c.dropStalled)
	defer stall.Stop()
	return c.readWithoutTimeout()
}

func (c *conn) readWithoutTimeout() error {
	space := c.in.space()
	if err := c.reportMemory(); err != nil {
		return err
	}
	c.waitingSince.Store(time.Now().UnixNano())
	defer c.waitingSince.Store(0)
	n, err := c.socket.stream.Read(space)
	c.received(n, time.Now())
	return err
}

// received records that a read has added n bytes to the input.
func (c *conn) received(n int, at time.Time) {
	c.in.extend(n)
	c.batch.arrived = at
}

func (c *conn) flush() error {
	if len(c.out) == 0 {
		return nil
	}
	c.waitingSince.Store(time.Now().UnixNano())
	defer c.waitingSince.Store(0)
	stall := time.AfterFunc(c.session.service.timeout(), c.dropStalled)
	defer stall.Stop()
	if _, err := c.socket.stream.Write(c.out); err != nil {
		return err
	}
	c.out = c.out[:0]
	if cap(c.out) > maxKeptOutput {
		c.out = nil
	}
	return nil
}

// limitOutput sends the replies early if they have grown large. That never happens in the event loop, because of maxLoopOutput.
func (c *conn) limitOutput() error {
	if len(c.out) <= maxKeptOutput {
		return nil
	}
	if err := c.reportMemory(); err != nil {
		return err
	}
	return c.flush()
}

// reportMemory tells the server the size of the buffers, unless they are small.
func (c *conn) reportMemory() error {
	size := 0
	if c.in.capacity() > smallBufferSize || cap(c.out) > maxKeptOutput {
		size = c.in.capacity() + cap(c.out)
	}
	if size == c.reportedMemory {
		return nil
	}
	c.reportedMemory = size
	if !c.session.server.clients.setMemory(c, size) {
		return errNoMemory
	}
	return nil
}

// dropStalled ends the connection after Service.Timeout. Any goroutine may call it.
func (c *conn) dropStalled() {
	c.socket.close()
	s := c.session
	s.warn("stalled", "", "dropped process %d, which stalled within a request for ipc_timeout (%v)", s.pid, s.service.timeout())
}
