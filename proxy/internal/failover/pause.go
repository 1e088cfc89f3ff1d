package failover

// This file has the state with which login.go holds lookups back, so that a wrong password does not lock Postfix's database account.

import (
	"context"
	"sync/atomic"
	"time"
)

// A loginPause keeps the lookups in some SQL or LDAP tables away from their server, until one lookup tests their login again. That lookup
// is called the trial. Each table points to its pause, which is safe for concurrent use.
type loginPause struct {
	tables      []serverTable // all that have the login
	trialTables []serverTable // the two that have failed, in the order in which the trial considers them
	trialAt     time.Time
	hasReloaded func() bool // see Service.WatchReload

	isTrialClaimed atomic.Bool
}

// begin pauses the tables. It replaces any pause that they have.
func (p *loginPause) begin() {
	for _, table := range p.tables {
		table.health.loginPause.Store(p)
	}
}

// end releases the tables, except for those that have a newer pause.
func (p *loginPause) end() {
	for _, table := range p.tables {
		table.health.loginPause.CompareAndSwap(p, nil)
	}
}

func (p *loginPause) isTrialDue() bool {
	return !time.Now().Before(p.trialAt)
}

// claimTrial returns true to the first caller after the trial has become due. That caller must run it.
func (p *loginPause) claimTrial() bool {
	return p.isTrialDue() && p.isTrialClaimed.CompareAndSwap(false, true)
}

// releaseTrial undoes claimTrial.
func (p *loginPause) releaseTrial() {
	p.isTrialClaimed.Store(false)
}

// currentPause returns the pause of a table. It returns nil if there is none, or if a reload of Postfix has ended it. It does not block.
func (h *tableHealth) currentPause() *loginPause {
	pause := h.loginPause.Load()
	if pause != nil && pause.hasReloaded() {
		pause.end()
		return nil
	}
	return pause
}

// An exclusiveTask is work that one goroutine at a time performs, and for which others can wait. Its zero value is not running.
type exclusiveTask struct {
	current atomic.Pointer[taskRun] // nil unless it is running
}

// A taskRun is one run of an exclusiveTask.
type taskRun struct {
	doneCh    chan struct{}
	overdueAt time.Time // nobody waits for the run after this time
}

// tryBegin returns false if the task is running already. Otherwise the caller must call end. The run is overdue after maxWait.
func (t *exclusiveTask) tryBegin(maxWait time.Duration) bool {
	run := &taskRun{doneCh: make(chan struct{}), overdueAt: time.Now().Add(maxWait)}
	return t.current.CompareAndSwap(nil, run)
}

func (t *exclusiveTask) end() {
	run := t.current.Swap(nil)
	close(run.doneCh)
}

func (t *exclusiveTask) isRunning() bool {
	return t.current.Load() != nil
}

// wait returns when the current run has ended or is overdue, if there is one, or when ctx ends.
func (t *exclusiveTask) wait(ctx context.Context) {
	run := t.current.Load()
	if run == nil {
		return
	}
	select {
	case <-run.doneCh:
	case <-time.After(time.Until(run.overdueAt)):
	case <-ctx.Done():
	}
}
