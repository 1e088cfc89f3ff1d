package proxy

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"postraft/proxy/internal/sharing"
	"postraft/proxy/master"
)

const (
	readSize     = 4096     // initial size of the receive buffer
	maxKeptReply = 64 << 10 // a larger reply buffer is freed after use

	// headerBufferSize is the next size of the receive buffer. It holds a header of Postfix's default header_size_limit. These
	// buffers are reused, because allocating one takes longer than matching most headers.
	headerBufferSize = 128 << 10
)

// announcement is the attribute list that a server sends first, since Postfix 3.6.
const announcement = "protocol\x00proxymap_protocol\x00\x00"

// A conn is the connection of one Postfix process. Its own goroutine serves it, or waits while the event loop does. Other
// goroutines use only socket and the last group of fields.
type conn struct {
	s      *Server
	svc    *Service
	socket *socket
	pid    int // process ID of the client; 0 if the system does not tell

	forwarding context.Context // for requests to the stock service; ends shortly after the server has begun to stop

	runInBackground func(work func(context.Context)) // for work that may outlast the connection
	saving          sync.WaitGroup                   // waits for savePatterns

	small [readSize]byte // holds in, unless a request needs more
	in    []byte         // received data that is not answered yet
	out   []byte         // replies that are not sent yet
	fold  []byte         // buffer for folded keys
	list  attrList
	req   request

	forOriginal []byte // buffer for the request that the original of a raft table gets; see original.go

	answeredByServer func(raftTable string) bool // is isAnsweredByServer; making that method value for each miss would allocate

	pending pendingLookup  // for the request in c.in, if the event loop has already forwarded it
	flight  *sharing.Query // the current lookup, while identical ones may be waiting for its answer; see share.go
	search  sharing.Search

	approved *Approval         // tables is valid for this Approval
	aliases  *Aliases          // and for these Aliases
	tables   map[string]*table // by the name in the request

	arrived         time.Time // when the request was received
	counters        *serviceCounters
	reportedMemory  int // last value passed to clients.setMemory
	lookups, writes int // number of requests that were answered since the last call of counters.observe

	waitingSince atomic.Int64 // Unix time in nanoseconds since when the server waits for the client; 0 while it works
	memory       int          // bytes of large buffers; guarded by clients.mu
}

func newConn(s *Server, svc *Service, nc net.Conn) *conn {
	_, pid, _ := master.Peer(nc)
	c := &conn{
		s:      s,
		svc:    svc,
		socket: newSocket(nc),
		pid:    pid,
	}
	c.in = c.small[:0]
	c.answeredByServer = c.isAnsweredByServer
	return c
}

// serve answers requests until the client closes the connection. When ctx ends, it answers the requests that were
// already sent, then it returns. loop may be nil.
func (c *conn) serve(ctx context.Context, loop *eventLoop) {
	defer c.saving.Wait()
	defer c.socket.close()
	defer c.s.clients.remove(c)
	c.counters = c.s.counters.connected(c.svc.Name)
	defer c.counters.open.Add(-1)
	forwarding, stopForwarding := context.WithCancel(context.Background())
	defer stopForwarding()
	c.forwarding = forwarding
	stop := context.AfterFunc(ctx, func() {
		c.socket.drain()
		time.AfterFunc(stopForwardTimeout, stopForwarding)
	})
	defer stop()
	if c.svc.Announce {
		c.out = append(c.out, announcement...)
	}
	for c.flush() && c.read() {
		if loop != nil {
			c.answerInline()
			if !c.flush() {
				return
			}
			c.serveInLoop(loop)
		}
		c.arrived = time.Now()
		if !c.answerReceived() {
			return
		}
		c.observeLatency()
	}
}

// serveInLoop lets the event loop serve the connection, if that is possible. Afterwards the buffers may hold requests and replies.
//
// Handing a connection over costs a few system calls, so a client stays with its goroutine until it sends a request that suits the loop.
func (c *conn) serveInLoop(loop *eventLoop) {
	if !c.fitsEventLoop() || c.socket.isEnding() {
		return
	}
	c.waitingSince.Store(time.Now().UnixNano())
	defer c.waitingSince.Store(0)
	loop.serve(c)
}

// observeLatency records the time since c.arrived for the requests that were answered since the previous call.
func (c *conn) observeLatency() {
	c.s.counters.observe(time.Since(c.arrived), c.lookups, c.writes)
	c.lookups = 0
	c.writes = 0
}

// flush sends the replies in c.out. It returns false if that fails.
func (c *conn) flush() bool {
	if len(c.out) == 0 {
		return true
	}
	c.waitingSince.Store(time.Now().UnixNano())
	defer c.waitingSince.Store(0)
	stall := time.AfterFunc(c.svc.timeout(), c.dropStalled)
	defer stall.Stop()
	if _, err := c.socket.stream.Write(c.out); err != nil {
		return false
	}
	c.out = c.out[:0]
	if cap(c.out) > maxKeptReply {
		c.out = nil
	}
	return true
}

// read waits for data from the client and appends it to c.in. It returns false if the connection must end.
func (c *conn) read() bool {
	if len(c.in) > 0 {
		return c.readRest()
	}
	return c.receive()
}

// readRest is read within a request, where the client may not stall.
func (c *conn) readRest() bool {
	stall := time.AfterFunc(c.svc.timeout(), c.dropStalled)
	defer stall.Stop()
	return c.receive()
}

// dropStalled ends the connection after Service.Timeout. Any goroutine may call it.
func (c *conn) dropStalled() {
	c.socket.close()
	c.warn("stalled", "", "dropped process %d, which stalled within a request for ipc_timeout (%v)", c.pid, c.svc.timeout())
}

// receive is read without a timeout.
func (c *conn) receive() bool {
	if len(c.in) == cap(c.in) {
		c.growInput()
	}
	if !c.reportMemory() {
		return false
	}
	c.waitingSince.Store(time.Now().UnixNano())
	defer c.waitingSince.Store(0)
	n, err := c.socket.stream.Read(c.in[len(c.in):cap(c.in)])
	c.in = c.in[:len(c.in)+n]
	return err == nil
}

// reportMemory tells c.s.clients the size of the buffers, unless they are small. It returns false if the connection
// must end.
func (c *conn) reportMemory() bool {
	size := 0
	if cap(c.in) > readSize || cap(c.out) > maxKeptReply {
		size = cap(c.in) + cap(c.out)
	}
	if size == c.reportedMemory {
		return true
	}
	c.reportedMemory = size
	return c.s.clients.setMemory(c, size)
}

// answerReceived answers all complete requests in c.in. It returns false if the connection must end.
func (c *conn) answerReceived() bool {
	defer c.abandonPending()
	defer c.abandonFlight()
	used := 0
	for used < len(c.in) {
		size := c.list.parse(c.in[used:])
		if size == 0 {
			break
		}
		if !c.answerRequest(c.in[used : used+size]) {
			return false
		}
		used += size
		if len(c.out) > maxKeptReply && (!c.reportMemory() || !c.flush()) {
			return false
		}
	}
	if len(c.in)-used >= MaxList {
		return c.answerTooLong() && c.answerReceived() // c.in holds at most MaxList bytes, so none of them is used
	}
	c.consume(used)
	return true
}

// consume removes answered requests from the start of c.in, and frees the large buffers that are no longer needed.
func (c *conn) consume(size int) {
	if cap(c.fold) > readSize {
		c.fold = nil
	}
	if size == len(c.in) && cap(c.in) > readSize {
		c.freeInput()
		return
	}
	c.in = c.in[:copy(c.in, c.in[size:])]
}

// growInput replaces c.in by a larger buffer with the same content.
func (c *conn) growInput() {
	if cap(c.in) >= headerBufferSize {
		c.in = append(make([]byte, 0, 2*cap(c.in)), c.in...)
		return
	}
	buffer, ok := c.s.headerBuffers.Get().(*[headerBufferSize]byte)
	if !ok {
		buffer = new([headerBufferSize]byte)
	}
	c.in = append(buffer[:0], c.in...)
}

// freeInput replaces c.in by the small, empty buffer. It clears c.list and c.req, which point into the old one.
func (c *conn) freeInput() {
	if cap(c.in) == headerBufferSize {
		c.s.headerBuffers.Put((*[headerBufferSize]byte)(c.in[:headerBufferSize]))
	}
	c.in = c.small[:0]
	c.list = attrList{}
	c.req = request{}
}
