package gossip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"postraft/cluster/peer"
	"postraft/dict/base/throttle"
)

const (
	encryptionVersion = 1 // the first byte of a packet: AES-GCM without padding
	versionAt         = 5 // the position of the same byte in a stream, after the message type and the length

	maxStreamBytes = 1 << 20 // a member needs about 300 bytes
	maxStreams     = 64      // from other members at the same time; see peer.Limiter
	maxWaiting     = 64      // packets, and streams, that memberlist has not taken yet
)

// A port is the transport for memberlist. With its own transport, memberlist has three faults:
//
//   - The encryption does not protect the version byte. An attacker can record a genuine message and change its version
//     byte to the older version, which uses padding. Memberlist then removes padding that does not exist, and panics. No
//     node sends the older version, so the port drops it.
//   - Memberlist reads up to 20 MiB of a stream before it decrypts anything, and accepts any number of streams at once. The
//     port limits both.
//   - Memberlist allocates 64 KiB for each packet. In a large cluster, that keeps the garbage collector busy.
type port struct {
	network   peer.Network
	tcp       net.Listener
	udp       net.PacketConn
	packets   chan *memberlist.Packet
	streams   chan net.Conn
	receiving sync.WaitGroup
	ctx       context.Context // ended by hangUp
	hangUp    func()          // closes the connections that this member has opened
}

// listen opens the same port for TCP and UDP.
func listen(network peer.Network, bind string) (*port, error) {
	tcp, err := network.Listen(bind)
	if err != nil {
		return nil, err
	}
	udp, err := network.ListenPacket(tcp.Addr().String())
	if err != nil {
		tcp.Close()
		return nil, err
	}
	g := &port{
		network: network,
		tcp:     tcp,
		udp:     udp,
		packets: make(chan *memberlist.Packet, maxWaiting),
		streams: make(chan net.Conn, maxWaiting),
	}
	g.ctx, g.hangUp = context.WithCancel(context.Background())
	g.receiving.Go(g.receivePackets)
	g.receiving.Go(g.acceptStreams)
	return g, nil
}

func (g *port) receivePackets() {
	for b := make([]byte, 1<<16); g.ctx.Err() == nil; {
		n, from, err := g.udp.ReadFrom(b)
		if err != nil || n == 0 || b[0] != encryptionVersion {
			continue
		}
		select {
		case g.packets <- &memberlist.Packet{Buf: slices.Clone(b[:n]), From: from, Timestamp: time.Now()}:
		case <-g.ctx.Done():
		}
	}
}

func (g *port) acceptStreams() {
	limiter := peer.NewLimiter(maxStreams)
	throttle.Accept(g.ctx, g.tcp, func(c net.Conn) {
		s := &stream{Conn: c, leave: limiter.Enter(c)}
		select {
		case g.streams <- s:
		default:
			s.Close()
		}
	}, func(error) {}) // package peer logs that descriptors are lacking
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (g *port) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	address, err := netip.ParseAddr(ip)
	return address.AsSlice(), port, err
}

// WriteTo implements memberlist.Transport.
func (g *port) WriteTo(b []byte, address string) (time.Time, error) {
	to, err := net.ResolveUDPAddr("udp", address)
	if err == nil {
		_, err = g.udp.WriteTo(b, to)
	}
	return time.Now(), err
}

// PacketCh implements memberlist.Transport.
func (g *port) PacketCh() <-chan *memberlist.Packet { return g.packets }

// StreamCh implements memberlist.Transport.
func (g *port) StreamCh() <-chan net.Conn { return g.streams }

// DialTimeout implements memberlist.Transport. Answers are filtered too.
func (g *port) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(g.ctx, timeout)
	defer cancel()
	c, err := g.network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	keep := context.AfterFunc(g.ctx, func() { c.Close() })
	return &stream{Conn: c, leave: func() { keep() }}, nil
}

// Shutdown implements memberlist.Transport. It may be called twice.
func (g *port) Shutdown() error {
	g.tcp.Close()
	g.hangUp()
	g.udp.Close()
	g.receiving.Wait()
	return nil
}

// A stream is a connection whose Read fails if the other end sends a wrong version or too much.
type stream struct {
	net.Conn
	leave    func() // removes it from the limiter
	received int    // bytes
}

// Read implements net.Conn.
func (s *stream) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	i := versionAt - s.received
	s.received += n
	if 0 <= i && i < n && b[i] != encryptionVersion || s.received > maxStreamBytes {
		return 0, errors.New("invalid or oversized gossip stream")
	}
	return n, err
}

// Close implements net.Conn.
func (s *stream) Close() error {
	s.leave()
	return s.Conn.Close()
}
