package stock

import (
	"slices"
	"sync"
	"time"
)

const (
	// maxIdle limits the idle connections. A busy relay that kept fewer than it has concurrent lookups would keep connecting, and
	// master(8) would start more processes, each with its own connections to the database.
	maxIdle = 64

	// maxAge is how long a connection is used. proxymap(8) checks for changed table files only when a client connects, and it cannot
	// exit while a connection is open. Postfix's clients reconnect after the same time (ipc_idle).
	maxAge = 5 * time.Second
)

// A pool holds the idle connections to Postfix's proxymap(8), and closes them when they expire. Its methods do not block, and its zero
// value is empty.
type pool struct {
	mu    sync.Mutex  // guards the fields below
	idle  []*conn     // the most recently used one is last
	timer *time.Timer // calls closeExpired; never nil while there are idle connections
}

// take removes a connection from the pool. It returns nil if there is none.
func (p *pool) take(now time.Time) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closeExpiredLocked(now)
	if len(p.idle) == 0 {
		return nil
	}
	last := len(p.idle) - 1
	c := p.idle[last]
	p.idle = p.idle[:last]
	return c
}

// put adds a connection on which no reply is outstanding.
func (p *pool) put(c *conn) {
	c.isNew = false
	c.received = c.received[:0]

	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) >= maxIdle {
		c.close()
		return
	}
	p.idle = append(p.idle, c)
	if p.timer == nil {
		p.timer = time.AfterFunc(maxAge, p.closeExpired)
	}
}

// closeExpired closes the expired connections, and restarts the timer if others remain.
func (p *pool) closeExpired() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closeExpiredLocked(time.Now())
	if len(p.idle) == 0 {
		p.timer = nil
		return
	}
	p.timer.Reset(maxAge)
}

func (p *pool) closeExpiredLocked(now time.Time) {
	p.idle = slices.DeleteFunc(p.idle, func(c *conn) bool {
		if now.Sub(c.openedAt) < maxAge {
			return false
		}
		c.close()
		return true
	})
}

// close closes all idle connections. The pool remains usable.
func (p *pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.idle {
		c.close()
	}
	p.idle = nil
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
}
