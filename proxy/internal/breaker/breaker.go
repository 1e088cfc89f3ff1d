// Package breaker has a circuit breaker for the lookups in the tables of one SQL or LDAP server.
//
// Each table has a circuit, which opens when a lookup fails or hangs. A fallback copy then answers, except that one lookup at a time is
// still sent to the server, as a trial. Its client waits only briefly, but the trial runs until the server replies. A trial that works
// closes the circuit. So a locked table blocks one process of Postfix's proxymap(8), and returns to its server when the lock is released.
//
// While one table hangs, the lookups in the server's other tables are trials too. A message then waits for a hung server once, and not
// for each table, and the tables that still work keep getting the server's answers.
package breaker

import (
	"slices"
	"sync"
	"time"
)

const (
	// TrialWait is how long after the start of a trial lookups may wait for its result. After that time the trial is overdue.
	TrialWait = 250 * time.Millisecond

	// failurePause is the time between a trial that has failed at once and the next one.
	failurePause = time.Second

	// hangMemory is how long a table counts as hanging after its last hung lookup has ended.
	hangMemory = time.Minute

	// An overdue trial may be waiting on a dead connection, so another one starts after firstRetrial. Each blocks a process, and master(8)
	// limits their number. So that time doubles with each overdue trial, and there is no further one while a server has maxTrials.
	firstRetrial = time.Minute
	maxTrials    = 24
)

// An Outcome is what a lookup has shown about its table.
type Outcome int

// The outcomes.
const (
	Works    Outcome = iota // the server has answered
	Unproven                // Postfix has answered, but may not have contacted the server
	Failed                  // the lookup has failed at once
	Hung                    // the lookup has failed slowly, or was abandoned
)

// A Route says where a lookup goes.
type Route int

// The routes.
const (
	ToServer Route = iota
	AsTrial
	ToFallback
)

// A Breaker is safe for concurrent use. In its zero value, all circuits are closed.
type Breaker struct {
	mu       sync.Mutex          // guards the fields below, and the circuits
	circuits map[string]*circuit // by table; a table that works has none
	trials   int                 // the number of trials that have not ended
}

type circuit struct {
	openedAt    time.Time // zero if the table has not failed itself
	hungAt      time.Time // when a lookup has last hung; zero if it has since failed at once
	pausedUntil time.Time
	trials      []*Trial // those that have not ended, oldest first
}

// A Trial is a lookup that tests a table. The caller of Admit must call End when the lookup has ended, however long that takes.
type Trial struct {
	breaker *Breaker
	table   string
	started time.Time
	endedCh chan struct{}
}

// IsClosed reports whether Admit would return ToServer. It does not block.
func (b *Breaker) IsClosed(table string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.isClosedLocked(table)
}

func (b *Breaker) isClosedLocked(table string) bool {
	return b.circuits[table] == nil && !b.hasHangLocked()
}

// HasHang reports whether some table of the server is known to hang.
func (b *Breaker) HasHang() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.hasHangLocked()
}

func (b *Breaker) hasHangLocked() bool {
	for _, c := range b.circuits {
		if c.hangs() {
			return true
		}
	}
	return false
}

func (c *circuit) hangs() bool {
	return !c.hungAt.IsZero() && (len(c.trials) > 0 || time.Since(c.hungAt) < hangMemory)
}

// OpenSince returns since when a table has been failing, or the zero time.
func (b *Breaker) OpenSince(table string) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := b.circuits[table]
	if c == nil {
		return time.Time{}
	}
	if c.openedAt.IsZero() && len(c.trials) > 0 && time.Since(c.trials[0].started) >= TrialWait {
		return c.trials[0].started
	}
	return c.openedAt
}

// Admit returns the route of a lookup, and for AsTrial also the trial. If another trial is in the way, it waits for the result until that
// trial is as old as TrialWait.
func (b *Breaker) Admit(table string) (Route, *Trial) {
	arrived := time.Now()
	for {
		route, trial := b.tryAdmit(table)
		if route != ToFallback || trial == nil {
			return route, trial
		}
		remaining := TrialWait - max(time.Since(arrived), time.Since(trial.started))
		if remaining <= 0 {
			return ToFallback, nil
		}
		select {
		case <-trial.endedCh:
		case <-time.After(remaining):
		}
	}
}

// tryAdmit is Admit without waiting. With ToFallback, it returns the trial that is in the way, if there is one.
func (b *Breaker) tryAdmit(table string) (Route, *Trial) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isClosedLocked(table) {
		return ToServer, nil
	}
	c := b.circuitLocked(table)
	if running := len(c.trials); running > 0 {
		newest := c.trials[running-1]
		if b.trials >= maxTrials || time.Since(newest.started) < firstRetrial<<(running-1) {
			return ToFallback, newest
		}
	}
	if time.Now().Before(c.pausedUntil) {
		return ToFallback, nil
	}
	trial := &Trial{
		breaker: b,
		table:   table,
		started: time.Now(),
		endedCh: make(chan struct{}),
	}
	c.trials = append(c.trials, trial)
	b.trials++
	return AsTrial, trial
}

func (b *Breaker) circuitLocked(table string) *circuit {
	if b.circuits == nil {
		b.circuits = map[string]*circuit{}
	}
	if b.circuits[table] == nil {
		b.circuits[table] = &circuit{}
	}
	return b.circuits[table]
}

// Record records the outcome of a lookup that was no trial. The failure may concern only its key, so the first trial is not delayed.
func (b *Breaker) Record(table string, outcome Outcome) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.recordLocked(table, outcome)
}

func (b *Breaker) recordLocked(table string, outcome Outcome) {
	if outcome == Works || outcome == Unproven {
		// Postfix's own answers are quick even while the server hangs, so they do not end a hang.
		c := b.circuits[table]
		if outcome == Works || c != nil && !c.hangs() && len(c.trials) == 0 {
			delete(b.circuits, table)
		}
		return
	}
	c := b.circuitLocked(table)
	if c.openedAt.IsZero() {
		c.openedAt = time.Now()
	}
	c.hungAt = time.Time{}
	if outcome == Hung {
		c.hungAt = time.Now()
	}
}

// End records the outcome of the trial, unless a later lookup has closed the circuit meanwhile.
func (t *Trial) End(outcome Outcome) {
	b := t.breaker
	b.mu.Lock()
	defer b.mu.Unlock()
	defer close(t.endedCh)
	b.trials--
	c := b.circuits[t.table]
	if c == nil || !slices.Contains(c.trials, t) {
		return
	}
	c.trials = slices.DeleteFunc(c.trials, func(other *Trial) bool { return other == t })
	if outcome == Failed {
		c.pausedUntil = time.Now().Add(failurePause)
	}
	b.recordLocked(t.table, outcome)
}
