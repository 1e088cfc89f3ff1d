package peer

import (
	"context"
	"net"
	"time"
)

// A Network opens the sockets of a node and resolves its names. Agents use SystemNetwork, and tests may simulate one.
type Network interface {
	// Listen opens a TCP port at HOST:PORT. The listener's Addr is a *net.TCPAddr.
	Listen(address string) (net.Listener, error)

	// ListenPacket opens a UDP port at HOST:PORT.
	ListenPacket(address string) (net.PacketConn, error)

	// Dial opens a TCP connection. The error wraps syscall.ECONNREFUSED if nothing listens at the address.
	Dial(ctx context.Context, address string) (net.Conn, error)

	// LookupHost returns the IP addresses of a host.
	LookupHost(ctx context.Context, host string) ([]string, error)

	// LookupSRV returns the SRV records of a name such as _postraft._tcp.example.com.
	LookupSRV(ctx context.Context, name string) ([]*net.SRV, error)
}

// SystemNetwork is the Network of the operating system.
type SystemNetwork struct{}

// Listen implements Network. A node that waits for the rest of a raft snapshot does nothing else, so accepted connections have
// short keepalive intervals that soon detect a sender whose host is down.
func (SystemNetwork) Listen(address string) (net.Listener, error) {
	config := net.ListenConfig{
		KeepAliveConfig: net.KeepAliveConfig{
			Enable:   true,
			Idle:     2 * time.Second,
			Interval: time.Second,
			Count:    3,
		},
	}
	return config.Listen(context.Background(), "tcp", address)
}

// ListenPacket implements Network.
func (SystemNetwork) ListenPacket(address string) (net.PacketConn, error) {
	local, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return nil, err
	}
	conn, err := net.ListenUDP("udp", local)
	if err != nil {
		return nil, err
	}
	conn.SetReadBuffer(1 << 20) // If the system refuses, its default size is good enough.
	return conn, nil
}

// Dial implements Network.
func (SystemNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	var dialer net.Dialer
	return dialer.DialContext(ctx, "tcp", address)
}

// LookupHost implements Network.
func (SystemNetwork) LookupHost(ctx context.Context, host string) ([]string, error) {
	return net.DefaultResolver.LookupHost(ctx, host)
}

// LookupSRV implements Network.
func (SystemNetwork) LookupSRV(ctx context.Context, name string) ([]*net.SRV, error) {
	_, records, err := net.DefaultResolver.LookupSRV(ctx, "", "", name)
	return records, err
}
