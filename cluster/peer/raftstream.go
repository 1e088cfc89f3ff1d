package peer

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// RaftStream returns the port as the stream layer of raft's transport.
func (p *Port) RaftStream() raft.StreamLayer { return raftStream{p} }

type raftStream struct{ port *Port }

// Accept implements net.Listener.
func (s raftStream) Accept() (net.Conn, error) {
	select {
	case c := <-s.port.raftConns:
		return c, nil
	case <-s.port.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It does nothing, because Port.Close ends Accept.
func (s raftStream) Close() error { return nil }

// Addr implements net.Listener. It returns the address for other nodes, which raft tells them.
func (s raftStream) Addr() net.Addr { return addr(s.port.Address()) }

type addr string

func (addr) Network() string  { return "tcp" }
func (a addr) String() string { return string(a) }

// Dial implements raft.StreamLayer. For a server that was just removed, raft uses an address without an id. Such a Dial
// fails, because another server may use the address now.
func (s raftStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.port.ctx, timeout)
	defer cancel()
	return s.port.dial(ctx, string(address), raftProtocol)
}
