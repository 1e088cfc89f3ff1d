package eventloop

import (
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"postraft/dict/base/testkit"
	"postraft/proxy/internal/nonblock"
)

// TestLoop_OutdatedUpstreamNumber ensures that an event of an upstream does not disturb a client that has got the upstream's previous
// descriptor number. The test dispatches the events itself, so that no timer can hand the client back.
func TestLoop_OutdatedUpstreamNumber(t *testing.T) {
	poller, err := newEpoller()
	must(t, err)
	defer poller.close()
	socket, server := SocketPair(t)
	must(t, poller.watchUpstream(socket.FD()))

	// The upstream moves to another number, as it does after a goroutine has used it. A client's socket takes the previous number.
	movedFD, err := unix.Dup(socket.FD())
	must(t, err)
	defer unix.Close(movedFD)
	accepted, _ := SocketPair(t)
	must(t, unix.Dup3(accepted.FD(), socket.FD(), unix.O_CLOEXEC))
	waiting := &client{socket: socket, awaited: &upstream{}, removedCh: make(chan struct{})}
	loop := &Loop{poller: poller, clients: map[int]*client{socket.FD(): waiting}}

	_, err = server.WriteString("a reply for another client")
	must(t, err)
	var events []unix.EpollEvent
	for len(events) == 0 { // A signal ends a wait without events.
		events = poller.wait()
	}
	loop.serveRound(events)
	if loop.clients[socket.FD()] != waiting {
		t.Error("the client was handed back, although it has sent nothing")
	}
}

// An echo is a Handler that returns its input, and counts the calls of Advance.
type echo struct {
	buffer   [8]byte
	output   []byte
	advances int
}

func (e *echo) InputSpace() []byte          { return e.buffer[:] }
func (e *echo) Received(n int, _ time.Time) { e.output = e.buffer[:n] }
func (e *echo) Output() []byte              { return e.output }
func (e *echo) Sent(n int)                  { e.output = e.output[n:] }

func (e *echo) Advance() (*nonblock.Socket, error) {
	e.advances++
	return nil, nil
}

// TestLoop_Round ensures that each client of a round gets its own reply, and only one turn, however many events concern it.
func TestLoop_Round(t *testing.T) {
	poller, err := newEpoller()
	must(t, err)
	defer poller.close()
	loop := &Loop{poller: poller, clients: map[int]*client{}, upstreams: map[int]*upstream{}}
	var events []unix.EpollEvent
	peers := map[string]*os.File{}
	for _, request := range []string{"a", "b", "c"} {
		socket, peer := SocketPair(t)
		_, err := peer.WriteString(request)
		must(t, err)
		peers[request] = peer
		loop.clients[socket.FD()] = &client{socket: socket, handler: &echo{}, removedCh: make(chan struct{})}
		events = append(events, unix.EpollEvent{Fd: int32(socket.FD())})
	}

	// One more client gets the reply of its upstream, which is reported twice, and then an event of its own socket.
	socket, _ := SocketPair(t)
	forwarding := &client{socket: socket, handler: &echo{}, removedCh: make(chan struct{})}
	forwarding.awaited = &upstream{waiter: forwarding}
	const upstreamFD = 1000
	loop.clients[socket.FD()] = forwarding
	loop.upstreams[upstreamFD] = forwarding.awaited
	replied := unix.EpollEvent{Fd: upstreamFD, Pad: upstreamMark}
	events = append(events, replied, replied, unix.EpollEvent{Fd: int32(socket.FD())})

	loop.serveRound(events)

	for request, peer := range peers {
		reply := make([]byte, 8)
		n, err := peer.Read(reply)
		if err != nil || string(reply[:n]) != request {
			t.Errorf("the reply to %q is %q, %v", request, reply[:n], err)
		}
	}
	if len(loop.clients) != len(peers)+1 {
		t.Errorf("only %d clients are left", len(loop.clients))
	}
	for _, c := range loop.clients {
		if advances := c.handler.(*echo).advances; advances != 1 || c.hasTurn {
			t.Errorf("a client has had %d turns; one is still open: %v", advances, c.hasTurn)
		}
	}
}

// SocketPair returns two connected sockets. It is exported for the tests in package eventloop_test.
func SocketPair(t *testing.T) (near *nonblock.Socket, far *os.File) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK, 0)
	must(t, err)
	near, err = nonblock.Detach(os.NewFile(uintptr(fds[0]), "near"))
	must(t, err)
	far = os.NewFile(uintptr(fds[1]), "far")
	must(t, far.SetDeadline(time.Now().Add(testkit.Patience)))
	t.Cleanup(func() {
		near.Close()
		far.Close()
	})
	return near, far
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
