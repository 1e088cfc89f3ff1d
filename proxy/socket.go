package proxy

import (
	"sync"
	"syscall"
	"time"

	"postraft/dict/base/wait"
	"postraft/proxy/internal/eventloop"
	"postraft/proxy/internal/nonblock"
)

// When the server stops, a connection still accepts requests for stopReadTimeout, because one may have been sent already. The
// client must read the last reply within stopWriteTimeout.
const (
	stopReadTimeout  = 50 * time.Millisecond
	stopWriteTimeout = time.Second
)

// A socket is the stream of a connection, which the connection's goroutine gives up while the event loop serves it. Other
// goroutines may call only close and drain.
type socket struct {
	// recallCh tells the connection's goroutine to take its socket back from the event loop. Its capacity is 1.
	recallCh chan struct{}

	mu        sync.Mutex      // guards the fields below, except that the connection's goroutine reads stream without it
	stream    nonblock.Stream // nil while the event loop has the socket
	closed    bool
	drainedAt time.Time // when drain was called; zero before
}

func newSocket(s nonblock.Stream) *socket {
	return &socket{recallCh: make(chan struct{}, 1), stream: s}
}

func (s *socket) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.applyLocked()
}

// drain makes the connection end once the requests that were already sent are answered.
func (s *socket) drain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drainedAt = time.Now()
	s.applyLocked()
}

// isEnding reports whether close or drain was called.
func (s *socket) isEnding() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed || !s.drainedAt.IsZero()
}

// serveInLoop passes the socket to the event loop, and returns when it has got it back. A socket that the loop cannot use is no failure,
// because the connection's goroutine can answer every request.
func (s *socket) serveInLoop(loop *eventloop.Loop, handler eventloop.Handler) {
	detached, err := nonblock.Detach(s.stream)
	if err != nil {
		return
	}
	s.setStream(nil)
	loop.Serve(detached, handler, s.recallCh)
	s.setStream(detached.Attach())
}

// setStream replaces the stream. An earlier close or drain applies to the new one too.
func (s *socket) setStream(next nonblock.Stream) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stream = next
	s.applyLocked()
}

func (s *socket) applyLocked() {
	switch {
	case !s.closed && s.drainedAt.IsZero():
	case s.stream == nil:
		wait.Wake(s.recallCh)
	case s.closed:
		// This ends the connection for the client at once, although a front end may still hold a duplicate of it.
		nonblock.WithDescriptor(s.stream, func(fd int) error { return syscall.Shutdown(fd, syscall.SHUT_RDWR) })
		s.stream.Close()
	default:
		s.stream.SetReadDeadline(s.drainedAt.Add(stopReadTimeout))
		s.stream.SetWriteDeadline(s.drainedAt.Add(stopWriteTimeout))
	}
}
