package master

import (
	"errors"
	"fmt"
	"io"
	"syscall"
)

// withDescriptor calls use with the descriptor of a connection or a file, which is valid only during the call.
func withDescriptor(conn io.ReadWriter, use func(fd int) error) error {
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
