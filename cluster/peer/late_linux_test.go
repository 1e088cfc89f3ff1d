package peer_test

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"postraft/cluster/peer"
	"postraft/cluster/trust"
)

// TestPort_LateRequest ensures that a request which was given up, because packets were lost, does not arrive when the network works
// again. If it were a write, it would replace what somebody else has written meanwhile.
func TestPort_LateRequest(t *testing.T) {
	t.Parallel()
	secret := trust.NewSecret()
	arrived := make(chan string, 2)
	server := open(t, "b/1", func(_ context.Context, _ string, _ byte, payload []byte) ([]byte, error) {
		arrived <- string(payload)
		return nil, nil
	}, secret)
	client := open(t, "a/1", echo, secret)
	if _, err := client.Ask(t.Context(), server.address, 0, []byte("opens the connection")); err != nil {
		t.Fatal(err)
	}
	<-arrived

	socket := acceptedSocket(t, server.Address())
	acceptNothing := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	err := unix.SetsockoptSockFprog(socket, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &acceptNothing)
	if errors.Is(err, unix.EPERM) {
		t.Skip("needs root: this kernel lets no other user filter the packets of a TCP socket")
	}
	if err != nil {
		t.Fatal(err)
	}
	// With a deadline, a slow machine might not send the request at all.
	ctx, giveUp := context.WithCancel(t.Context())
	defer time.AfterFunc(100*time.Millisecond, giveUp).Stop()
	if _, err := client.Ask(ctx, server.address, 0, []byte("late")); !errors.Is(err, peer.ErrUnknown) {
		t.Fatalf("a request whose packets are lost: %v", err)
	}
	if err := unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0); err != nil {
		t.Fatal(err)
	}

	select {
	case payload := <-arrived:
		t.Errorf("the request %q has arrived after it was given up", payload)
	case <-time.After(time.Second): // The kernel would have sent it again after 200 ms.
	}
}

// acceptedSocket returns a duplicate of the descriptor of the one connection that this process has accepted at an address.
func acceptedSocket(t *testing.T, address string) int {
	t.Helper()
	wanted := netip.MustParseAddrPort(address)
	for fd := 3; fd < 4096; fd++ {
		name, _ := unix.Getsockname(fd)
		local, isIPv4 := name.(*unix.SockaddrInet4)
		if !isIPv4 || local.Port != int(wanted.Port()) || local.Addr != wanted.Addr().As4() {
			continue
		}
		if _, err := unix.Getpeername(fd); err != nil {
			continue // This is the listener.
		}
		duplicate, err := unix.Dup(fd)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { unix.Close(duplicate) })
		return duplicate
	}
	t.Fatalf("no connection was accepted at %s", address)
	return -1
}
