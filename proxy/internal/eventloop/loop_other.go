//go:build !linux

package eventloop

import (
	"errors"

	"postraft/proxy/internal/nonblock"
)

// A Loop cannot be started on this system, so each connection is served by its own goroutine.
type Loop struct{}

func start() (*Loop, error) {
	return nil, errors.ErrUnsupported
}

func (*Loop) stop() {}

// Serve hands the connection back at once.
func (*Loop) Serve(*nonblock.Socket, Handler, <-chan struct{}) {}
