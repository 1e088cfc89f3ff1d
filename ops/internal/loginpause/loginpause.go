// Package loginpause decides when a lookup of Postfix ends the pause after a refused login.
//
// The agent shares its database account with Postfix, and servers lock an account after a few failed logins. So the agent waits a long time
// before it repeats one. That is needless once Postfix gets answers with the same login.
//
// But an answer is no proof, because Postfix may still have a connection from before the password was changed. So the first answer after a
// refusal ends the pause at once, and further ones only after 30 seconds, 5 minutes and 50 minutes.
package loginpause

import (
	"sync"
	"time"
)

const (
	firstDistance  = 30 * time.Second
	distanceFactor = 10
	maxDistance    = time.Hour
)

// A Pause belongs to one login. In its zero value, that login is not refused. It is safe for concurrent use.
type Pause struct {
	mu        sync.Mutex    // guards the fields below
	lastTried time.Time     // zero unless the login is refused
	distance  time.Duration // the least time from lastTried to the next attempt
}

// Begin records that the login is refused, unless that is known.
func (p *Pause) Begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lastTried.IsZero() {
		p.lastTried = time.Now()
	}
}

// Reset records that the login has worked.
func (p *Pause) Reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastTried = time.Time{}
	p.distance = 0
}

// Interrupt reports whether the caller should repeat the login now, given when Postfix has last got an answer with it.
func (p *Pause) Interrupt(answered time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lastTried.IsZero() || !answered.After(p.lastTried) || time.Since(p.lastTried) < p.distance {
		return false
	}
	p.lastTried = time.Now()
	p.distance = min(max(distanceFactor*p.distance, firstDistance), maxDistance)
	return true
}
