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
	doneCh atomic.Pointer[chan struct{}] // nil unless it is running
}

// tryBegin returns false if the task is running already. Otherwise the caller must call end.
func (t *exclusiveTask) tryBegin() bool {
	doneCh := make(chan struct{})
	return t.doneCh.CompareAndSwap(nil, &doneCh)
}

func (t *exclusiveTask) end() {
	doneCh := t.doneCh.Swap(nil)
	close(*doneCh)
}

func (t *exclusiveTask) isRunning() bool {
	return t.doneCh.Load() != nil
}

// wait returns when the current run has ended, if there is one, or when ctx ends.
func (t *exclusiveTask) wait(ctx context.Context) {
	doneCh := t.doneCh.Load()
	if doneCh == nil {
		return
	}
	select {
	case <-*doneCh:
	case <-ctx.Done():
	}
}
