// Package eventloop serves many connections from one goroutine, for as long as none of their requests has to wait.
//
// Postfix sends about 13 lookups for each message, with idle gaps between them, so waking up costs more than the lookup. With a goroutine
// for each connection, a lookup wakes Go's network poller twice and its monitor thread once. The loop waits in epoll(7) itself, at a third
// of that cost.
//
// The loop is only an optimization, and exists only on Linux. It moves bytes without knowing what they mean. Each connection still has a
// goroutine, to which the loop hands it back in any unusual situation.
package eventloop

import (
	"sync"
	"time"

	"postraft/proxy/internal/nonblock"
)

// A Handler has the buffers and the protocol of one connection. The loop calls one method at a time, and none of them may block.
type Handler interface {
	// InputSpace returns the buffer for the next read, which must not be empty. Received says how much of it the loop has filled,
	// and when.
	InputSpace() []byte
	Received(n int, at time.Time)

	// Advance answers as much of the input as it can, and says what the connection needs next:
	//
	//	nil, nil        all input is answered, so the loop waits for more
	//	upstream, nil   a request was forwarded on this socket, so the loop calls Advance again when that may be readable
	//	an error        the loop hands the connection back to its goroutine
	Advance() (upstream *nonblock.Socket, err error)

	// Output returns the data that is waiting to be sent. Sent says how much of it the loop has written.
	Output() []byte
	Sent(n int)
}

// A Shared keeps one Loop running for as long as it has users. The zero value is ready for use.
type Shared struct {
	mu    sync.Mutex // guards the fields below
	loop  *Loop      // nil while there is no user
	users int
}

// Acquire returns the loop, and starts it if necessary. Unless it fails, the caller must call Release. On systems other than Linux, the
// error is errors.ErrUnsupported.
func (s *Shared) Acquire() (*Loop, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users == 0 {
		loop, err := start()
		if err != nil {
			return nil, err
		}
		s.loop = loop
	}
	s.users++
	return s.loop, nil
}

// Release stops the loop after its last user. The user's calls of Loop.Serve must have returned.
func (s *Shared) Release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users--
	if s.users == 0 {
		s.loop.stop()
		s.loop = nil
	}
}
