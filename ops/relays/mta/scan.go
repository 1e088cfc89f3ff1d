package mta

// A scan finds the instances of the host, and gives each a new reading if one of its files has changed. It builds a new state and
// publishes that at once, so readers never wait for a file or for postconf(1). Scans do not overlap.

import (
	"context"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/base/wait"
	"postraft/ops/postfix"
)

// Some faults can go away without a change of a file, such as a network interface that is down. These are the ages at which a scan
// tries such an instance again.
const (
	retryAtOnce      time.Duration = 0
	retryAfterAWhile time.Duration = 20 * time.Second
	retryNever       time.Duration = math.MaxInt64
)

// A state is the result of a scan. It is immutable.
type state struct {
	inputs
	defaultDir string
	own        []string          // the directories of this agent's instances; the one that the settings select comes first
	entries    map[string]*entry // by directory; also has the default one and the requested ones
}

// Renew looks for changed files now, for a caller that cannot wait for Run. It fails only if ctx ends.
func (h *Host) Renew(ctx context.Context) error {
	_, err := h.scan(ctx, retryNever)
	return err
}

// lastScan returns the current state. It reads no file, unless the agent has changed the inputs since the last scan.
func (h *Host) lastScan(ctx context.Context) (*state, error) {
	in, s := h.current()
	if s != nil && s.revision == in.revision {
		return s, nil
	}
	return h.scan(ctx, retryNever)
}

func (h *Host) current() (inputs, *state) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.inputs, h.state
}

// scan brings the state up to date and returns it. It fails only if ctx ends.
func (h *Host) scan(ctx context.Context, retryAge time.Duration) (*state, error) {
	// The lock is made here so that the zero Host is usable.
	h.mu.Lock()
	if h.scanLock == nil {
		h.scanLock = wait.NewLock()
	}
	scanLock := h.scanLock
	h.mu.Unlock()
	if err := scanLock.Acquire(ctx); err != nil {
		return nil, err
	}
	defer scanLock.Release()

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
	r := &scanner{
		previous:       previous,
		next:           &state{inputs: in, defaultDir: previous.defaultDir, entries: map[string]*entry{}},
		retryAge:       retryAge,
		hasNewSettings: previous.settingsRevision != in.settingsRevision,
	}
	if r.next.defaultDir == "" || r.hasNewSettings {
		r.next.defaultDir = filepath.Clean(defaultConfigDir(ctx))
	}
	r.next.own = r.ownDirs(ctx)
	for _, dir := range in.requested {
		r.read(ctx, dir)
	}
	return r.next
}

// A scanner builds one state from the previous one.
type scanner struct {
	previous       *state
	next           *state
	retryAge       time.Duration
	hasNewSettings bool
}

// read adds the entry for a directory to the next state, unless that has it already, and returns it.
func (r *scanner) read(ctx context.Context, dir string) *entry {
	if e := r.next.entries[dir]; e != nil {
		return e
	}
	old := r.previous.entries[dir]
	if old == nil || r.hasNewSettings {
		r.next.entries[dir] = r.next.reloadEntry(ctx, dir, old)
	} else {
		r.next.entries[dir] = r.next.nextEntry(ctx, old, r.retryAge)
	}
	return r.next.entries[dir]
}

// ownDirs reads the instances of this agent, and returns their directories: the one in the settings, those whose front end has connected,
// the default one, and those that any of these lists in multi_instance_directories.
func (r *scanner) ownDirs(ctx context.Context) []string {
	configured := r.next.settings.ConfigDir
	queue := slices.Sorted(maps.Keys(r.next.frontEnds))
	if configured != "" {
		queue = slices.Insert(queue, 0, configured)
	}
	// A default instance that is unrelated to the configured one may belong to another agent.
	secondaries := r.read(ctx, r.next.defaultDir).secondaries()
	if configured == "" || slices.Contains(secondaries, configured) {
		queue = append(queue, r.next.defaultDir)
	}

	var dirs []string
	for len(queue) > 0 {
		dir := queue[0]
		queue = queue[1:]
		if !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
			queue = append(queue, r.read(ctx, dir).secondaries()...)
		}
	}
	return dirs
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
	// Otherwise its files must mention a raft table, a mirror, or a table that the agent serves under an alias.
	markers := slices.Concat([]string{dict.RaftType}, slices.Collect(maps.Keys(mirrors)), slices.Collect(maps.Keys(in.settings.Aliases)))
	best := e.reading.LastGoodOrPresent()
	return best != nil && slices.ContainsFunc(markers, best.Contain)
}
