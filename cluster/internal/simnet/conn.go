package simnet

import (
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"postraft/dict/base/wait"
)

// A segment is the data of one Write, or the end of the stream.
type segment struct {
	data []byte // nil at the end of the stream
	size int    // of the Write; data shrinks as it is read
	due  time.Time
}

// A conn is one end of a TCP connection. Writes never block. Network.mu guards the fields that change.
type conn struct {
	network       *Network
	local, remote netip.AddrPort
	peer          *conn
	wake          chan struct{} // tells Read to look again; capacity 1

	incoming     []segment
	readDeadline time.Time
	closed       bool
}

func newConn(network *Network, local, remote netip.AddrPort) *conn {
	return &conn{
		network: network,
		local:   local,
		remote:  remote,
		wake:    make(chan struct{}, 1),
	}
}

func (c *conn) Read(b []byte) (int, error) {
	for {
		c.network.mu.Lock()
		n, retryAt, err := c.readLocked(b)
		changed := c.network.changed
		c.network.mu.Unlock()
		if n > 0 || err != nil {
			return n, err
		}
		var timeout <-chan time.Time
		if !retryAt.IsZero() {
			timeout = time.After(time.Until(retryAt))
		}
		select {
		case <-c.wake:
		case <-changed:
		case <-timeout:
		}
	}
}

// readLocked reads what has arrived. If nothing has, it returns when to try again, or the zero time if that is not known.
func (c *conn) readLocked(b []byte) (n int, retryAt time.Time, err error) {
	now := time.Now()
	if c.closed {
		return 0, time.Time{}, &net.OpError{Op: "read", Net: "tcp", Err: net.ErrClosed}
	}
	if !c.readDeadline.IsZero() && !now.Before(c.readDeadline) {
		return 0, time.Time{}, &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded}
	}
	if len(c.incoming) == 0 || !c.arrivesLocked(c.incoming[0]) {
		return 0, c.readDeadline, nil
	}
	next := &c.incoming[0]
	if next.due.After(now) {
		if !c.readDeadline.IsZero() && c.readDeadline.Before(next.due) {
			return 0, c.readDeadline, nil
		}
		return 0, next.due, nil
	}
	if next.data == nil {
		return 0, time.Time{}, io.EOF
	}
	n = copy(b, next.data)
	next.data = next.data[n:]
	if len(next.data) == 0 {
		c.incoming = c.incoming[1:]
	}
	return n, time.Time{}, nil
}

// arrivesLocked reports whether the current Policy lets a segment reach this end.
func (c *conn) arrivesLocked(s segment) bool {
	_, arrives := c.network.policy(Packet{From: c.remote, To: c.local, Size: s.size})
	return arrives
}

func (c *conn) Write(b []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if c.closed {
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: net.ErrClosed}
	}
	if len(b) > 0 {
		c.sendLocked(slices.Clone(b))
	}
	return len(b), nil
}

func (c *conn) sendLocked(data []byte) {
	if c.peer.closed {
		return
	}
	delay, _ := c.network.policy(Packet{From: c.local, To: c.remote, Size: len(data)})
	c.peer.incoming = append(c.peer.incoming, segment{
		data: data,
		size: len(data),
		due:  time.Now().Add(delay),
	})
	wait.Wake(c.peer.wake)
}

func (c *conn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.closeLocked()
	return nil
}

// closeLocked closes this end. Data that the Policy has held back is never retransmitted, as after a TCP reset.
func (c *conn) closeLocked() {
	if c.closed {
		return
	}
	c.closed = true
	c.incoming = nil
	wait.Wake(c.wake)
	heldBack := slices.IndexFunc(c.peer.incoming, func(s segment) bool { return !c.peer.arrivesLocked(s) })
	if heldBack >= 0 {
		c.peer.incoming = c.peer.incoming[:heldBack]
	}
	c.sendLocked(nil)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	c.readDeadline = t
	wait.Wake(c.wake)
	return nil
}

// SetWriteDeadline only reports whether the connection is closed, because writes never block.
func (c *conn) SetWriteDeadline(time.Time) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	return c.SetReadDeadline(t)
}

func (c *conn) LocalAddr() net.Addr {
	return net.TCPAddrFromAddrPort(c.local)
}

func (c *conn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(c.remote)
}
