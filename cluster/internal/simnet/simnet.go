// Package simnet simulates an IP network in memory, for tests that run real nodes on the clock of package testing/synctest.
//
// The simulation has latency, partitions, firewalls and links that drop large packets. It blocks only on channels and timers, so
// the simulated clock advances whenever all nodes wait. It does not model bandwidth, reordering or TCP keepalives.
package simnet

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"
)

// A Packet describes traffic to a Policy.
type Packet struct {
	From, To netip.AddrPort
	Size     int  // payload in bytes; 0 for the opening and closing of a TCP connection
	UDP      bool // false for TCP
	Opens    bool // the packet opens a TCP connection
}

// A Policy decides how long a packet travels, and whether it arrives at all. TCP data that does not arrive is delivered once a
// later Policy lets it pass, as retransmission would. A Policy must not call methods of the Network.
type Policy func(Packet) (delay time.Duration, arrives bool)

// A Network connects simulated hosts. Its methods may be called from any goroutine.
type Network struct {
	mu        sync.Mutex // guards the fields below, and the state of all connections
	policy    Policy
	changed   chan struct{} // closed and replaced by SetPolicy
	listeners map[netip.AddrPort]*listener
	sockets   map[netip.AddrPort]*packetConn
	names     map[string][]string
	lastPort  uint16 // of outgoing connections
}

// New returns a Network that delivers everything at once.
func New() *Network {
	return &Network{
		policy:    func(Packet) (time.Duration, bool) { return 0, true },
		changed:   make(chan struct{}),
		listeners: map[netip.AddrPort]*listener{},
		sockets:   map[netip.AddrPort]*packetConn{},
		names:     map[string][]string{},
	}
}

// SetPolicy replaces the Policy. It also applies to open connections.
func (n *Network) SetPolicy(policy Policy) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.policy = policy
	close(n.changed)
	n.changed = make(chan struct{})
}

// SetName makes a host name resolve to these IP addresses.
func (n *Network) SetName(name string, ips ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[name] = ips
}

func (n *Network) route(p Packet) (delay time.Duration, arrives bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.policy(p)
}

// A Host is the Network as seen from one IP address. It implements peer.Network.
type Host struct {
	network *Network
	ip      netip.Addr
}

// Host returns the host with this IP address.
func (n *Network) Host(ip netip.Addr) Host {
	return Host{network: n, ip: ip}
}

// LookupHost resolves IP addresses and the names given to SetName.
func (h Host) LookupHost(_ context.Context, host string) ([]string, error) {
	if net.ParseIP(host) != nil {
		return []string{host}, nil
	}
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	ips := h.network.names[host]
	if len(ips) == 0 {
		return nil, notFound(host)
	}
	return ips, nil
}

// LookupSRV always fails, because the simulation has no SRV records.
func (h Host) LookupSRV(_ context.Context, name string) ([]*net.SRV, error) {
	return nil, notFound(name)
}

func notFound(name string) error {
	return &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
}
