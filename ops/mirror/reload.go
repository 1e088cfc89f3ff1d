package mirror

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/base/safefile"
	"postraft/ops/api"
	"postraft/ops/host/task"
)

const (
	// takenSuffix is what ops/dist/reload-postfix appends to the name of a request while it reloads Postfix.
	takenSuffix = ".taken"

	// allInstances stands in a request for the instances that Postfix itself lists.
	allInstances = "all"

	// overdueAfter is how long a request may wait before the status reports it. The service reloads every 10 seconds at most.
	overdueAfter = 30 * time.Second

	// doubtFor is how long the status advises a reload if the agent cannot see whether one has happened.
	doubtFor = time.Hour
)

// Reloads follows the mirrors that need a reload of Postfix, because an instance names them without their stamp. The agent has no right
// to reload Postfix, so it asks a privileged service to do that, or else the operator. It is safe for concurrent use.
type Reloads struct {
	// RequestFile is created to ask for a reload, with one configuration directory per line. The service renames it when it starts, and
	// removes it when it has succeeded. If the name is empty, there is no such service.
	RequestFile string

	// Instances returns the configuration directories of the instances that need a reload after a change of a mirror, which is given
	// as type:path. isComplete is false if there may be more.
	Instances func(ctx context.Context, mirror string) (dirs []string, isComplete bool)

	// LoadedAt returns when those instances last started or reloaded. isKnown is false if that cannot be determined.
	LoadedAt func(ctx context.Context, mirror string) (loaded time.Time, isKnown bool)

	// Warnings reports a request that fails.
	Warnings *task.Warnings

	advice atomic.Pointer[api.Warning] // nil unless the operator should reload Postfix

	mu      sync.Mutex              // guards the fields below
	written map[dict.Name]time.Time // the mirrors that Postfix may not have read yet; only without a RequestFile
	owed    []string                // the lines that have yet to be added to the RequestFile
}

// changed records that the file of a mirror has just got new content.
func (r *Reloads) changed(ctx context.Context, target dict.Name) {
	if r.RequestFile == "" {
		r.found(target, time.Now())
		return
	}
	dirs, isComplete := r.Instances(ctx, target.String())
	if !isComplete {
		dirs = append(dirs, allInstances)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.owed = union(r.owed, dirs)
	r.requestLocked() // Run repeats and reports a request that fails.
}

// found records that a mirror has had its content since the given time. A request from that time has survived a restart of the agent.
func (r *Reloads) found(target dict.Name, since time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.RequestFile != "" || since.Before(r.written[target]) {
		return
	}
	if r.written == nil {
		r.written = map[dict.Name]time.Time{}
	}
	r.written[target] = since
}

// forget drops a mirror that is no longer maintained.
func (r *Reloads) forget(target dict.Name) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.written, target)
}

// requestLocked adds the owed lines to the RequestFile. The file is replaced atomically, because the service may take it at any
// moment. It keeps the time of a waiting request, which tells how long the oldest change has waited.
func (r *Reloads) requestLocked() error {
	if len(r.owed) == 0 {
		return nil
	}
	lines := r.owed
	// The request that the service has taken is included, because it may still fail.
	for _, path := range []string{r.RequestFile, r.RequestFile + takenSuffix} {
		if unfinished, err := os.ReadFile(path); err == nil {
			lines = union(lines, strings.Fields(string(unfinished)))
		}
	}
	var oldest time.Time
	if info, err := os.Stat(r.RequestFile); err == nil {
		oldest = info.ModTime()
	}

	options := safefile.Options{IfExists: safefile.Overwrite, Mode: defaultMode, ModTime: oldest}
	if err := safefile.Write(r.RequestFile, []byte(strings.Join(lines, "\n")+"\n"), options); err != nil {
		return err
	}
	r.owed = nil
	return nil
}

// union returns the strings of both lists, sorted and without duplicates.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// Run keeps the warning about a missing reload up to date until ctx ends.
func (r *Reloads) Run(ctx context.Context) {
	task.Every(ctx, defaultPollInterval, func() {
		if r.RequestFile != "" {
			r.Warnings.Report(task.Failure{Setting: "mirror", Effect: "changed mirrors are not in effect"}, r.checkRequest())
		} else {
			r.advice.Store(r.checkPostfix(ctx))
		}
	})
}

// checkRequest returns an error if a reload cannot be requested, or is overdue.
func (r *Reloads) checkRequest() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.requestLocked(); err != nil {
		return fmt.Errorf("request a reload of Postfix: %w; correct reload_file, and run: postfix reload", err)
	}
	for _, path := range []string{r.RequestFile, r.RequestFile + takenSuffix} {
		info, err := os.Stat(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err == nil && time.Since(info.ModTime()) > overdueAfter {
			return fmt.Errorf("the reload of Postfix that %s requests is overdue; see: systemctl status postraft-reload.path "+
				"postraft-reload.service", r.RequestFile)
		}
	}
	return nil
}

// Advice returns a warning if the operator should reload Postfix. That is a normal state, and no failure of a task.
func (r *Reloads) Advice() []api.Warning {
	if warning := r.advice.Load(); warning != nil {
		return []api.Warning{*warning}
	}
	return nil
}

// checkPostfix returns a warning if Postfix has not been reloaded since a mirror was written, and otherwise nil.
func (r *Reloads) checkPostfix(ctx context.Context) *api.Warning {
	r.mu.Lock()
	started := time.Now()
	pending := slices.Collect(maps.Keys(r.written))
	r.mu.Unlock()

	advice := "run: postfix reload"
	loaded := map[dict.Name]time.Time{}
	for _, target := range pending {
		at, isKnown := r.LoadedAt(ctx, target.String())
		if !isKnown {
			at = time.Now().Add(-doubtFor)
			advice = "unless you have done so, run: postfix reload"
		}
		loaded[target] = at
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.written, func(target dict.Name, written time.Time) bool { return written.Before(loaded[target]) })
	var targets []string
	for target, written := range r.written {
		if !written.After(started) { // A later change is judged by the next check.
			targets = append(targets, target.String())
		}
	}
	if len(targets) == 0 {
		return nil
	}
	slices.Sort(targets)
	return &api.Warning{
		Kind:   api.WarnMirrorNotLoaded,
		Text:   "changed mirrors need a reload of Postfix",
		Since:  slices.MaxFunc(slices.Collect(maps.Values(r.written)), time.Time.Compare),
		Cause:  "running processes keep the previous content of " + strings.Join(targets, ", "),
		Advice: advice,
	}
}
