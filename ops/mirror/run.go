package mirror

// This file decides when a mirror is written.
//
// Run checks the mirror as soon as its table changes, and also once a second, to notice files that somebody has changed or
// removed, and a main.cf that makes Postfix open another type of database. A check writes the files unless they are current, renews the
// stamp if one is due, and publishes the result.
//
// Invariant: the published version is in effect. The files have at least that version of the table, and the stamp is not older
// than the files. Await relies on that.
//
// Each write makes Postfix processes restart. Single changes are therefore written at once, but a steady stream is throttled.

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/postfix/dbfile"
)

const (
	defaultPollInterval = time.Second

	// pollsAfterFailure slows down the retries of a failed write, which may be expensive.
	pollsAfterFailure = 2

	// stampInterval is the time between two renewals of a stamp during a stream of changes, such as a wave of bans. It is longer
	// than the 6 s for which postscreen(8) tests a client, because a postscreen that is exiting cannot cache its verdicts.
	stampInterval = 8 * time.Second
)

// A changeNotifier is a Source that need not be polled.
type changeNotifier interface {
	// version returns the version of a table, or 0 if there is no such table.
	version(table string) uint64

	// awaitChange returns when the table has another version than seen, or ctx has ended.
	awaitChange(ctx context.Context, table string, seen uint64)
}

type runner struct {
	mirror  *Mirror
	poll    time.Duration
	written *snapshot // nil unless the last write has succeeded
	writes  throttle
	stamps  throttle

	redirects dbfile.Redirects
	stampType func() (string, error) // caches Mirror.askStampType
}

// Run keeps the files up to date until ctx ends.
func (m *Mirror) Run(ctx context.Context) {
	if m.Reloads != nil {
		defer m.Reloads.forget(m.Target)
	}
	poll := cmp.Or(m.Poll, defaultPollInterval)
	r := &runner{
		mirror:    m,
		poll:      poll,
		writes:    throttle{interval: poll},
		stamps:    throttle{interval: stampInterval},
		redirects: dbfile.Redirects{ConfigDir: m.ConfigDir},
		stampType: sync.OnceValues(func() (string, error) { return m.askStampType(ctx) }),
	}

	notifier, canNotify := m.Node.(changeNotifier)
	if !canNotify {
		task.Every(ctx, poll, func() { r.check(ctx) })
		return
	}
	for ctx.Err() == nil {
		// The version is read first, so that a change during the check causes another one.
		seen := notifier.version(m.Table)
		r.check(ctx)
		untilPoll, cancel := context.WithTimeout(ctx, poll)
		notifier.awaitChange(untilPoll, m.Table, seen)
		cancel()
	}
}

// check brings the files up to date, and publishes the result.
func (r *runner) check(ctx context.Context) {
	m := r.mirror
	wait.Sleep(ctx, r.writes.delay())
	start := time.Now()
	table, err := m.findTable(ctx)
	if m.state.Load() == nil && api.HasKind(err, api.Retry) {
		return // The node is still starting, which its own status explains.
	}
	if err != nil {
		m.publishFailure(ctx, start, err)
		return
	}
	if err := r.update(ctx, table); err != nil {
		m.publishFailure(ctx, start, err)
		wait.Sleep(ctx, pollsAfterFailure*r.poll)
		return
	}

	state := m.State()
	state.Error = ""
	state.FailedAt = time.Time{}
	state.Current = !m.isStampDue
	if state.Current {
		state.Version = table.Version
	}
	m.publishState(state, nil)
}

// update writes what is out of date. A stamp that is throttled stays due for a later check.
func (r *runner) update(ctx context.Context, table fsm.TableInfo) error {
	m := r.mirror
	opened := r.redirects.Resolve(ctx, m.Target)
	if r.written == nil || !r.written.isCurrent(opened, table) {
		r.writes.count()
		var err error
		r.written, err = m.write(ctx, table)
		if err != nil {
			return err
		}
		m.writtenAt.Store(new(time.Now()))
	}
	if m.hasLostStamp() {
		m.isStampDue = true
	}
	if m.isStampDue && r.stamps.delay() <= 0 {
		r.stamps.count()
		if err := m.renewStamp(ctx); err != nil {
			return err
		}
	}
	return r.addRedirectedStamps(ctx)
}

func (m *Mirror) publishFailure(ctx context.Context, start time.Time, err error) {
	if ctx.Err() != nil {
		return // The mirror is being stopped.
	}
	state := m.State()
	state.Current = false
	state.Error = err.Error()
	state.FailedAt = start
	m.publishState(state, err)
}

// publishState sets the state and the warning of the Mirror, and wakes the callers of Await.
func (m *Mirror) publishState(state api.MirrorState, err error) {
	m.Warnings.Report(task.Failure{
		Setting: "mirror",
		Effect:  fmt.Sprintf("%s is out of sync with table %s", m.Target, m.Table),
		Table:   m.Table,
		Origin:  api.Origin{Kind: api.OriginOther, Name: filepath.Dir(m.Target.Map)}, // Mirrors fail together with their directory.
	}, err)
	m.state.Store(&state)

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.publishedCh != nil {
		close(m.publishedCh)
		m.publishedCh = nil
	}
}

// nextState returns a channel that is closed when the next state is published.
func (m *Mirror) nextState() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.publishedCh == nil {
		m.publishedCh = make(chan struct{})
	}
	return m.publishedCh
}

// Await waits until the files have the changes up to a raft index, which applied must include. It returns false if ctx ends first.
//
// It does not wait for a failing mirror whose table last changed before that index. One broken mirror would otherwise make every
// change of the other tables look incomplete.
func (m *Mirror) Await(ctx context.Context, applied *fsm.State, index uint64) bool {
	table, exists := applied.Table(m.Table)
	if !exists {
		return true
	}
	for {
		publishedCh := m.nextState()
		state := m.State()
		isUnrelatedFailure := state.Error != "" && table.Version < index
		if state.Version >= min(table.Version, index) || isUnrelatedFailure {
			return true
		}
		select {
		case <-publishedCh:
		case <-ctx.Done():
			return false
		}
	}
}
