package simnet

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"time"

	"postraft/dict/base/wait"
)

const (
	backlog       = 128         // connections that wait for Accept
	synRetransmit = time.Second // between attempts to open a connection, as on Linux
	firstPort     = 32768       // of outgoing connections
)

type listener struct {
	network *Network
	address netip.AddrPort
	pending chan *conn
	closed  chan struct{}
}

// Listen opens a TCP port at IP:PORT.
func (h Host) Listen(address string) (net.Listener, error) {
	local, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if h.network.listeners[local] != nil {
		return nil, syscall.EADDRINUSE
	}
	l := &listener{
		network: h.network,
		address: local,
		pending: make(chan *conn, backlog),
		closed:  make(chan struct{}),
	}
	h.network.listeners[local] = l
	return l, nil
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.pending:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners[l.address] != l {
		return nil
	}
	delete(l.network.listeners, l.address)
	close(l.closed)
	for {
		select {
		case c := <-l.pending:
			c.closeLocked()
		default:
			return nil
		}
	}
}

func (l *listener) Addr() net.Addr {
	return net.TCPAddrFromAddrPort(l.address)
}

// Dial opens a TCP connection to IP:PORT. It takes one round trip, and keeps trying while the Policy drops the attempt.
func (h Host) Dial(ctx context.Context, address string) (net.Conn, error) {
	remote, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	local := netip.AddrPortFrom(h.ip, h.network.nextPort())
	for {
		there, requestArrives := h.network.route(Packet{From: local, To: remote, Opens: true})
		back, replyArrives := h.network.route(Packet{From: remote, To: local})
		reachable := requestArrives && replyArrives
		delay := there + back
		if !reachable {
			delay = synRetransmit
		}
		if !wait.Sleep(ctx, delay) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
		}
		if reachable {
			return h.network.connect(local, remote)
		}
	}
}

func (n *Network) nextPort() uint16 {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lastPort = max(n.lastPort+1, firstPort)
	return n.lastPort
}

// connect creates both ends of a connection, and hands the remote one to its listener.
func (n *Network) connect(local, remote netip.AddrPort) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[remote]
	if l == nil || len(l.pending) == backlog {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	client := newConn(n, local, remote)
	server := newConn(n, remote, local)
	client.peer = server
	server.peer = client
	l.pending <- server
	return client, nil
}
