package mysql

import (
	"context"
	"net"

	"postraft/ops/source/internal/conn"
)

// A socket is the network connection below the client library, which would read a row of any size into memory. A socket fails once it has
// delivered more than conn.MaxRowSize for one row. Only the goroutine that runs a statement reads from it.
type socket struct {
	net.Conn

	rowSize    int // the bytes that have been read since beginRow
	isTooLarge bool
}

// dial is the library's DialFunc. It connects the socket, and returns it.
func (s *socket) dial(ctx context.Context, network, address string) (net.Conn, error) {
	var dialer net.Dialer
	connected, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	s.Conn = connected
	return s, nil
}

// beginRow says that the library has returned all that it had collected.
func (s *socket) beginRow() {
	s.rowSize = 0
}

// Read implements net.Conn.
func (s *socket) Read(buffer []byte) (int, error) {
	if s.rowSize > conn.MaxRowSize {
		s.isTooLarge = true
		return 0, conn.ErrRowTooLarge
	}

	// The buffer may have room for a whole packet of 16 MiB.
	const maxRead = 1 << 20
	n, err := s.Conn.Read(buffer[:min(len(buffer), maxRead)])
	s.rowSize += n
	return n, err
}
