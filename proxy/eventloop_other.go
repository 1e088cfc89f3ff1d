//go:build !linux

package proxy

import "errors"

// An eventLoop exists only on Linux. Elsewhere each connection is served by its own goroutine.
type eventLoop struct{}

func startEventLoop() (*eventLoop, error) {
	return nil, errors.ErrUnsupported
}

func (*eventLoop) serve(*conn) {}

func (*eventLoop) stop() {}
