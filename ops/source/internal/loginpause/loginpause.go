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
	firstInterval  = 30 * time.Second
	intervalFactor = 10
	maxInterval    = time.Hour
)

// A Pause belongs to one login. In its zero value, that login is not refused. It is safe for concurrent use.
type Pause struct {
	mu        sync.Mutex    // guards the fields below
	lastTried time.Time     // zero unless the login is refused
	interval  time.Duration // the least time from lastTried to the next attempt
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
	p.interval = 0
}

// ClaimRetry takes the time at which Postfix has last got an answer with the login. If that justifies another attempt now, it records the
// attempt, lengthens the interval before the next one, and returns true. The caller must then repeat the login.
func (p *Pause) ClaimRetry(answered time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lastTried.IsZero() || !answered.After(p.lastTried) || time.Since(p.lastTried) < p.interval {
		return false
	}
	p.lastTried = time.Now()
	p.interval = min(max(intervalFactor*p.interval, firstInterval), maxInterval)
	return true
}
