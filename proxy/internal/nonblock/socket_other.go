//go:build !linux

package nonblock

import "errors"

// Detach always fails, because only Linux has an event loop. So no Socket exists on this system.
func Detach(Stream) (*Socket, error) {
	return nil, errors.ErrUnsupported
}

// Receive is not supported on this system.
func (*Socket) Receive([]byte) (int, error) {
	return 0, errors.ErrUnsupported
}

// Send is not supported on this system.
func (*Socket) Send([]byte) (int, error) {
	return 0, errors.ErrUnsupported
}
