package nonblock

// A goroutine and an event loop need a socket in different forms. The goroutine needs a Stream, which Go's network poller watches. The
// loop needs a Socket, which that poller does not watch, because it would otherwise wake up for each message as well.

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"
)

// A Stream is a socket whose reads and writes block. Both net.Conn and *os.File implement it.
type Stream interface {
	io.ReadWriteCloser
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

// A Socket is a socket whose reads and writes never block. Detach creates it, and either Attach or Close ends its use.
type Socket struct {
	fd int
}

// FD returns the file descriptor.
func (s *Socket) FD() int {
	return s.fd
}

// Attach returns the socket to Go's network poller. The Stream then owns the descriptor.
func (s *Socket) Attach() Stream {
	return os.NewFile(uintptr(s.fd), "proxymap socket")
}

// Close closes the descriptor.
func (s *Socket) Close() error {
	return syscall.Close(s.fd)
}

// WithDescriptor calls use with the descriptor of a connection or a file, which is valid only during the call.
func WithDescriptor(conn io.ReadWriter, use func(fd int) error) error {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return fmt.Errorf("%T is not a socket", conn)
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var useErr error
	err = raw.Control(func(fd uintptr) { useErr = use(int(fd)) })
	return errors.Join(err, useErr)
}
