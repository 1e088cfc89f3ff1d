// Package smtpdrestart makes smtpd(8) restart when the domains of a relay change, as it does with plain Postfix.
//
// smtpd remembers the address class of its last 100 addresses, and also a failure to find it. It exits between two clients when one of its
// database files has been replaced. A raft table is no such file, so the agent replaces the restart stamp (package stamp) instead:
//
//	10:00:00.0   a.example is added          the stamp is replaced at once
//	10:00:00.3   b.example is added          the stamp is due, and b.example is new: the defer lookup keeps its mail from bouncing
//	10:00:01.0                               the stamp is replaced, and no domain is new
//	10:00:05.0   an alias is added           nothing happens
//
// The stamp is also due when a list of domains stops being stale, and when the agent starts.
//
// Invariant: the Relay is told of a restart only if every smtpd process that takes mail from outside was made to exit. Otherwise a domain
// stays new for stale.NewDomainTime.
package smtpdrestart

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/host/task"
	"postraft/ops/staleness/newdomains"
)

const (
	// restartInterval is the least time between two restarts. It is also how often the Restarter looks for what no log entry announces,
	// such as the end of an outage.
	restartInterval = time.Second

	// checkInterval is the least time between two checks while nobody waits for one. Postfix's caches can write to the log constantly.
	checkInterval = 100 * time.Millisecond
)

// A View is what a relay knows about its domains at one moment.
type View struct {
	Index      uint64 // of the last log entry that Lists includes
	Lists      newdomains.Lists
	StaleLists []string

	Stamps            []Stamp // none while the agent is starting
	AreStampsComplete bool    // each smtpd(8) that takes mail from outside opens one of them
}

// A Relay has the lists of domains. Its methods must not block, and may be called from any goroutine.
type Relay interface {
	DomainView() View

	// SetListsKnownToSMTPD says that each smtpd(8) has started with the domains of some lists, or will exit before its next client.
	// nil says that this is not known.
	SetListsKnownToSMTPD(lists newdomains.Lists)
}

// Config is the configuration of a Restarter. All fields are required.
type Config struct {
	Relay    Relay
	Files    Files
	Postfix  Postfix
	Warnings *task.Warnings

	// AwaitIndex returns when the node has applied a log entry, or ctx has ended. It may return an error at once if it never will.
	AwaitIndex func(ctx context.Context, index uint64) error

	// FailingMirrors returns the raft tables whose changes do not reach Postfix, because their mirrors cannot be written.
	FailingMirrors func() []string
}

// A Restarter replaces the restart stamps of one host.
type Restarter struct {
	config   Config
	stamps   stampWriter
	wakeCh   chan struct{} // has an element if a caller of Await needs a check
	progress atomic.Pointer[progress]
}

// progress says up to which log entry no restart is due.
type progress struct {
	index      uint64
	outdatedCh chan struct{} // closed when the next progress is published

	// Each smtpd(8) that opens one of the stamps was made to exit after restartedAt. That is zero if some process may have missed it.
	stamps      []Stamp
	restartedAt time.Time
}

// state is what one check passes on to the next.
type state struct {
	seen        View
	isDue       bool
	startedAt   time.Time // of the last replacement
	attemptedAt time.Time // when the last replacement ended
	err         error     // of the last replacement
}

// New returns a Restarter, which does nothing until Run is called.
func New(config Config) *Restarter {
	r := &Restarter{
		config: config,
		stamps: stampWriter{files: config.Files, postfix: config.Postfix, usableSince: map[Stamp]time.Time{}},
		wakeCh: make(chan struct{}, 1),
	}
	r.progress.Store(&progress{outdatedCh: make(chan struct{})})
	return r
}

// Run replaces the stamps whenever they are due, until ctx ends.
func (r *Restarter) Run(ctx context.Context) {
	var current state
	for ctx.Err() == nil {
		current = r.check(ctx, current)
		r.publish(ctx, current)
		r.awaitNextCheck(ctx, current)
	}
}

// check replaces the stamps if they are due, unless the last attempt was too recent.
func (r *Restarter) check(ctx context.Context, previous state) state {
	next := previous
	next.seen = r.config.Relay.DomainView()
	stamps := next.seen.Stamps
	if len(stamps) == 0 {
		return state{seen: next.seen}
	}
	if !hasSameStamps(previous.seen, next.seen) {
		r.stamps.noteNewlyConfigured(ctx, stamps)
	}
	next.isDue = previous.isDue || needsRestart(previous.seen, next.seen) || r.stamps.needsBuild(ctx, stamps)
	if next.isDue && time.Since(previous.attemptedAt) >= restartInterval {
		next.startedAt = time.Now()
		next.err = r.stamps.replaceAll(ctx, stamps)
		next.attemptedAt = time.Now()
		next.isDue = next.err != nil
	}
	return next
}

// hasSameStamps reports whether Postfix's configuration says the same about the stamps in two views.
func hasSameStamps(before, after View) bool {
	return slices.Equal(before.Stamps, after.Stamps) && before.AreStampsComplete == after.AreStampsComplete
}

// needsRestart reports whether an smtpd(8) that has started with one view may remember what is wrong in a later one.
func needsRestart(before, after View) bool {
	hasRecovered := func(table string) bool { return !slices.Contains(after.StaleLists, table) }
	return !hasSameStamps(before, after) ||
		slices.ContainsFunc(before.StaleLists, hasRecovered) ||
		!before.Lists.HasSameDomains(after.Lists)
}

// publish tells the relay, the operator and the callers of Await the result of a check.
func (r *Restarter) publish(ctx context.Context, current state) {
	isThrottled := current.isDue && current.err == nil
	if isThrottled || ctx.Err() != nil {
		return
	}
	knownLists := r.listsKnownToSMTPD(ctx, current)
	r.config.Relay.SetListsKnownToSMTPD(knownLists)
	r.config.Warnings.Report(task.Failure{Effect: "smtpd(8) is not restarted when a list of domains changes"}, current.err)

	next := &progress{index: current.seen.Index, outdatedCh: make(chan struct{}), stamps: current.seen.Stamps}
	if knownLists != nil {
		next.restartedAt = current.startedAt
	}
	previous := r.progress.Swap(next)
	close(previous.outdatedCh)
}

// listsKnownToSMTPD returns the lists whose domains every smtpd(8) knows, or nil.
func (r *Restarter) listsKnownToSMTPD(ctx context.Context, current state) newdomains.Lists {
	view := current.seen
	if current.err != nil || len(view.Stamps) == 0 || !view.AreStampsComplete || !r.stamps.areOpenInEverySMTPD(ctx, view.Stamps) {
		return nil
	}
	lists := maps.Clone(view.Lists)
	for _, table := range r.config.FailingMirrors() {
		delete(lists, table)
	}
	return lists
}

// awaitNextCheck returns when there may be something to do.
func (r *Restarter) awaitNextCheck(ctx context.Context, current state) {
	pause := checkInterval
	if len(current.seen.Stamps) == 0 {
		pause = restartInterval
	}
	select {
	case <-time.After(pause):
	case <-r.wakeCh:
		return
	case <-ctx.Done():
		return
	}
	if current.isDue || len(current.seen.Stamps) == 0 {
		return
	}
	untilPoll, cancel := context.WithTimeout(ctx, restartInterval-pause)
	defer cancel()
	r.config.AwaitIndex(untilPoll, current.seen.Index+1) // An error only brings the next check forward.
}

// HasRestarted reports whether every smtpd(8) of the Postfix instance in configDir has been made to exit after a time.
func (r *Restarter) HasRestarted(configDir string, after time.Time) bool {
	published := r.progress.Load()
	hasStamp := slices.ContainsFunc(published.stamps, func(stamp Stamp) bool { return stamp.ConfigDir == filepath.Clean(configDir) })
	return hasStamp && published.restartedAt.After(after)
}

// Await waits until no restart is due for the changes up to a log index, which the node must have applied. It returns false if ctx ends
// first. It does not wait for a stamp that cannot be replaced.
func (r *Restarter) Await(ctx context.Context, index uint64) bool {
	if len(r.config.Relay.DomainView().Stamps) == 0 {
		return true
	}
	for {
		published := r.progress.Load()
		if published.index >= index {
			return true
		}
		wait.Wake(r.wakeCh)
		select {
		case <-published.outdatedCh:
		case <-ctx.Done():
			return false
		}
	}
}
