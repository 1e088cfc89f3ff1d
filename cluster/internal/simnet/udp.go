package simnet

import (
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

// receiveBuffer is how many datagrams a socket queues before it drops further ones.
const receiveBuffer = 256

type datagram struct {
	from netip.AddrPort
	data []byte
}

type packetConn struct {
	net.PacketConn // nil: gossip sets no deadlines

	network  *Network
	address  netip.AddrPort
	received chan datagram
	closed   chan struct{}
}

// ListenPacket opens a UDP socket at IP:PORT.
func (h Host) ListenPacket(address string) (net.PacketConn, error) {
	local, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if h.network.sockets[local] != nil {
		return nil, syscall.EADDRINUSE
	}
	socket := &packetConn{
		network:  h.network,
		address:  local,
		received: make(chan datagram, receiveBuffer),
		closed:   make(chan struct{}),
	}
	h.network.sockets[local] = socket
	return socket, nil
}

func (c *packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case d := <-c.received:
		return copy(b, d.data), net.UDPAddrFromAddrPort(d.from), nil
	case <-c.closed:
		return 0, nil, net.ErrClosed
	}
}

func (c *packetConn) WriteTo(b []byte, address net.Addr) (int, error) {
	to, err := netip.ParseAddrPort(address.String())
	if err != nil {
		return 0, err
	}
	delay, arrives := c.network.route(Packet{From: c.address, To: to, Size: len(b), UDP: true})
	if arrives {
		d := datagram{from: c.address, data: slices.Clone(b)}
		time.AfterFunc(delay, func() { c.network.deliver(to, d) })
	}
	return len(b), nil
}

// deliver queues a datagram at a socket, or drops it if the socket does not exist or is full.
func (n *Network) deliver(to netip.AddrPort, d datagram) {
	n.mu.Lock()
	defer n.mu.Unlock()
	socket := n.sockets[to]
	if socket == nil {
		return
	}
	select {
	case socket.received <- d:
	default:
	}
}

func (c *packetConn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if c.network.sockets[c.address] == c {
		delete(c.network.sockets, c.address)
		close(c.closed)
	}
	return nil
}

func (c *packetConn) LocalAddr() net.Addr {
	return net.UDPAddrFromAddrPort(c.address)
}
