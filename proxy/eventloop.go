package proxy

import (
	"errors"
	"log/slog"
	"sync"
)

// A sharedLoop keeps one eventLoop running for as long as a call of Server.Serve uses it.
type sharedLoop struct {
	mu    sync.Mutex // guards the fields below
	loop  *eventLoop // nil while there is no user, or if it could not be started
	users int
}

// acquire returns the event loop, or nil if there is none. The caller must call release in either case.
func (s *sharedLoop) acquire(logger *slog.Logger) *eventLoop {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users++
	if s.loop != nil {
		return s.loop
	}
	loop, err := startEventLoop()
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		logger.Warn("cannot start the event loop, so lookups take more CPU time", "err", err)
	}
	s.loop = loop
	return loop
}

// release stops the event loop after its last user.
func (s *sharedLoop) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users--
	if s.users == 0 && s.loop != nil {
		s.loop.stop()
		s.loop = nil
	}
}
