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
	loop.handleReadable(events[0])
	if loop.clients[socket.FD()] != waiting {
		t.Error("the client was handed back, although it has sent nothing")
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
