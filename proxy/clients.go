package proxy

import (
	"math"
	"sync"
	"syscall"
)

// clients holds the connections of a server and limits their number and the memory of their buffers. Beyond a limit it
// closes the connection that has waited longest for its client. Postfix clients reconnect when they have a new request.
type clients struct {
	maxConns, maxMemory int // maxMemory in bytes

	mu     sync.Mutex
	conns  map[*conn]struct{} // guarded by mu
	memory int                // sum of conn.memory; guarded by mu
}

// maxClients returns the default limit. It leaves half of the descriptors of the process for other uses.
func maxClients() int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return 512
	}
	return int(min(files.Cur/2, 8192))
}

// add registers a connection. It returns false if the limit is reached and no connection waits for its client.
func (cl *clients) add(c *conn) bool {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if len(cl.conns) >= cl.maxConns && !cl.closeOneLocked(func(*conn) bool { return true }) {
		return false
	}
	cl.conns[c] = struct{}{}
	return true
}

func (cl *clients) remove(c *conn) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.removeLocked(c)
}

func (cl *clients) removeLocked(c *conn) {
	delete(cl.conns, c)
	cl.memory -= c.memory
	c.memory = 0
}

// setMemory records the size of the large buffers of a connection, in bytes. It returns false if the connection must
// end, either because it was closed or because there is not enough memory.
func (cl *clients) setMemory(c *conn, size int) bool {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if _, ok := cl.conns[c]; !ok {
		return false // closed by closeOneLocked
	}
	cl.memory += size - c.memory
	c.memory = size
	for cl.memory > cl.maxMemory {
		if !cl.closeOneLocked(func(other *conn) bool { return other != c && other.memory > 0 }) {
			return false
		}
	}
	return true
}

// closeOne closes one connection to free its descriptor.
func (cl *clients) closeOne() {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.closeOneLocked(func(*conn) bool { return true })
}

// closeOneLocked closes the connection that has waited longest for its client, among those that mayClose accepts. It
// returns false if there is none.
func (cl *clients) closeOneLocked(mayClose func(*conn) bool) bool {
	var oldest *conn
	oldestSince := int64(math.MaxInt64)
	for c := range cl.conns {
		if since := c.waitingSince.Load(); since != 0 && since < oldestSince && mayClose(c) {
			oldest, oldestSince = c, since
		}
	}
	if oldest == nil {
		return false
	}
	cl.removeLocked(oldest)
	oldest.socket.close()
	return true
}
