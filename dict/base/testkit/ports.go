package testkit

import (
	"fmt"
	"math/rand/v2"
	"net"
	"syscall"
	"testing"
)

// The ports are below those that the kernel gives to outgoing connections (32768 and up). Otherwise such a connection could
// take the port of a node while the node is down.
const (
	lowestPort  = 10000
	highestPort = 32000
)

// FreePort returns a loopback address with a port that is free for TCP and UDP. See FreePorts.
func FreePort(t testing.TB) string {
	t.Helper()
	return fmt.Sprintf("127.0.0.1:%d", FreePorts(t, 1))
}

// FreePorts finds consecutive free ports and returns the first. It reserves them until the test ends, also against tests in
// other processes.
func FreePorts(t testing.TB, count int) int {
	t.Helper()
	for range 1000 {
		first := lowestPort + rand.IntN(highestPort-lowestPort-count)
		got := 0
		for got < count && reservePort(t, first+got) {
			got++
		}
		if got == count {
			return first
		}
	}
	t.Fatal("no free ports")
	return 0
}

// reservePort reserves a port until the test ends. It returns false if another test has the port, or it is in use.
//
// The reservation is a socket in Linux's abstract namespace. All users share that namespace, and it leaves no files behind.
func reservePort(t testing.TB, port int) bool {
	reservation, err := net.ListenPacket("unixgram", fmt.Sprint("@postraft-test-port-", port))
	if err != nil {
		return false
	}
	t.Cleanup(func() { reservation.Close() })

	// A child that another test forks now would keep the sockets open until it has started its program.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return canBindTCP(port) && canBindUDP(port)
}

// canBindTCP binds a socket without listening on it. Such a socket does not keep a listener from the port, even if a child process has
// inherited it. The lock does not prevent that entirely, because package os clones one child without it, to test for pidfds.
func canBindTCP(port int) bool {
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return false
	}
	defer syscall.Close(socket)
	if err := syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return false
	}
	return syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port}) == nil
}

func canBindUDP(port int) bool {
	socket, err := net.ListenPacket("udp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return false
	}
	socket.Close()
	return true
}
