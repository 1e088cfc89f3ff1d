package mta

// A renewal finds the instances of the host, and gives each a new reading if one of its files has changed. It builds a new state and
// publishes that at once, so readers never wait for a file or for postconf(1). Renewals do not overlap.

import (
	"context"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/internal/postfix"
)

// A renewal retries a fault that can go away without a change of a file, such as an interface that is down, if it is this old.
const (
	retryAtOnce      time.Duration = 0
	retryAfterAWhile time.Duration = 20 * time.Second
	retryNever       time.Duration = math.MaxInt64
)

// A state is the result of a renewal. It is immutable.
type state struct {
	inputs
	defaultDir string
	own        []string          // the directories of this agent's instances; the one that the settings select comes first
	entries    map[string]*entry // by directory; also has the default one and the requested ones
}

// Renew looks for changed files now, for a caller that cannot wait for Run. It fails only if ctx ends.
func (h *Host) Renew(ctx context.Context) error {
	_, err := h.renew(ctx, retryNever)
	return err
}

// latest returns the current state. It reads no file, unless the agent has changed the inputs since the last renewal.
func (h *Host) latest(ctx context.Context) (*state, error) {
	in, s := h.current()
	if s != nil && s.revision == in.revision {
		return s, nil
	}
	return h.renew(ctx, retryNever)
}

func (h *Host) current() (inputs, *state) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.inputs, h.state
}

// renew brings the state up to date and returns it. It fails only if ctx ends.
func (h *Host) renew(ctx context.Context, retryAge time.Duration) (*state, error) {
	h.mu.Lock()
	if h.renewalCh == nil {
		h.renewalCh = make(chan struct{}, 1)
	}
	renewalCh := h.renewalCh
	h.mu.Unlock()
	select {
	case renewalCh <- struct{}{}:
		defer func() { <-renewalCh }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}

	in, previous := h.current()
	next := nextState(ctx, in, previous, retryAge)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx) // An interrupted run of postconf(1) is no fault of the files.
	}
	if previous != nil && previous.revision == next.revision && maps.Equal(previous.entries, next.entries) {
		return previous, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.state = next
	h.notifyLocked()
	return next, nil
}

// nextState returns the state that follows previous, which may be nil. It shares the entries that have not changed.
func nextState(ctx context.Context, in inputs, previous *state, retryAge time.Duration) *state {
	if previous == nil {
		previous = &state{}
	}
	next := &state{inputs: in, defaultDir: previous.defaultDir, entries: map[string]*entry{}}
	hasNewSettings := previous.settingsRevision != in.settingsRevision
	if next.defaultDir == "" || hasNewSettings {
		next.defaultDir = filepath.Clean(defaultConfigDir(ctx))
	}
	visit := func(dir string) *entry {
		old := previous.entries[dir]
		switch {
		case next.entries[dir] != nil:
		case old == nil || hasNewSettings:
			next.entries[dir] = in.firstEntry(ctx, dir, old)
		default:
			next.entries[dir] = in.nextEntry(ctx, old, retryAge)
		}
		return next.entries[dir]
	}

	candidates := slices.Sorted(maps.Keys(in.frontEnds))
	if in.settings.ConfigDir != "" {
		candidates = slices.Insert(candidates, 0, in.settings.ConfigDir)
	}
	// An unrelated default instance may belong to another agent.
	managed := visit(next.defaultDir).secondaries()
	if in.settings.ConfigDir == "" || slices.Contains(managed, in.settings.ConfigDir) {
		candidates = append(candidates, next.defaultDir)
	}
	for len(candidates) > 0 {
		dir := candidates[0]
		candidates = candidates[1:]
		if !slices.Contains(next.own, dir) {
			next.own = append(next.own, dir)
			candidates = append(candidates, visit(dir).secondaries()...)
		}
	}
	for _, dir := range in.requested {
		visit(dir)
	}
	return next
}

// defaultConfigDir returns the directory that Postfix's commands use without the option -c.
func defaultConfigDir(ctx context.Context) string {
	if dir := os.Getenv("MAIL_CONFIG"); dir != "" {
		return dir
	}
	release, _ := postfix.FindRelease(ctx) // Each reading reports a postconf(1) that cannot be used.
	return release.DefaultDir()
}

// isChosen reports whether the settings or a front end name the instance in dir.
func (in inputs) isChosen(dir string) bool {
	return dir == in.settings.ConfigDir || in.frontEnds[dir] != nil
}

// isInUse reports whether anything connects an instance with postraft. See Host.OpenInstances for mirrors.
func (in inputs) isInUse(e *entry, mirrors map[string]string) bool {
	if in.isChosen(e.reading.Dir) {
		return true
	}
	markers := slices.Concat([]string{dict.RaftType}, slices.Collect(maps.Keys(mirrors)), slices.Collect(maps.Keys(in.settings.Aliases)))
	best := e.reading.Best()
	return best != nil && slices.ContainsFunc(markers, best.Contain)
}
