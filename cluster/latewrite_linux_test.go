package cluster_test

import (
	"context"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"postraft/cluster"
	"postraft/cluster/clustertest"
)

// lossyHost is the address from which one node of TestNode_LateWrite sends.
var lossyHost = [4]byte{127, 0, 0, 2}

// dropPackets makes the kernel drop the packets from lossyHost to this port of the process, or lets them pass again.
func dropPackets(t *testing.T, port int, drop bool) {
	t.Helper()
	dropped := 0
	for fd := 3; fd < 4096; fd++ {
		local, err := unix.Getsockname(fd)
		if l, ok := local.(*unix.SockaddrInet4); err != nil || !ok || l.Port != port {
			continue
		}
		peer, err := unix.Getpeername(fd)
		if p, ok := peer.(*unix.SockaddrInet4); err == nil && ok && p.Addr != lossyHost {
			continue
		}
		if drop {
			none := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}
			err = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &none})
		} else {
			err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0)
		}
		if err == nil {
			dropped++
		}
	}
	if dropped == 0 {
		t.Fatalf("no socket has port %d", port)
	}
}

// TestNode_LateWrite ensures that a write which was given up, because packets were lost, does not take effect when the network
// works again. Somebody else may have written something newer meanwhile.
func TestNode_LateWrite(t *testing.T) {
	t.Parallel()
	first := true
	c := clustertest.New(t, 3, func(cfg *cluster.Config) {
		if first {
			from := &net.TCPAddr{IP: net.IP(lossyHost[:])}
			cfg.Dial, first = (&net.Dialer{Timeout: 2 * time.Second, LocalAddr: from}).DialContext, false
		}
	})
	n := c.Nodes[0]
	if c.Leader() == n {
		if err := n.TransferLeader(context.Background(), ""); err != nil {
			t.Fatal(err)
		}
	}
	leader := c.Leader()
	leader.Create("t")
	c.Agree()
	n.Put("t", "k", "0") // leaves an idle connection
	_, text, _ := strings.Cut(leader.Config.Bind, ":")
	port, _ := strconv.Atoi(text)
	dropPackets(t, port, true)
	if n.TryPut("t", "k", "old", 2*time.Second) == nil {
		t.Error("a write whose packets are lost was answered")
	}
	leader.Put("t", "k", "new")
	dropPackets(t, port, false)
	time.Sleep(4 * time.Second) // within which the kernel would send the packets again
	leader.Want("t", "k", "new")
}
