package agent

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"postraft/dict/wait"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/feature/mirror"
	"postraft/ops/internal/postfix/stamp"
	"postraft/ops/internal/task"
)

// tableJobs runs the mirrors and the watchers of files. A reload adds, replaces and removes them, and leaves the others undisturbed. The
// jobs of sources are managed in the same way, by package sourcesync.
type tableJobs struct {
	changedCh chan struct{} // has an element if settings has changed

	mu       sync.Mutex                       // guards the fields below
	settings *Settings                        // has only the reloadable settings, and is never modified
	mirrors  map[mirrorSetting]*mirror.Mirror // those that are running
}

// A mirrorJob has all the settings of one mirror.
type mirrorJob struct {
	mirrorSetting
	postfixConfig string
}

// A watchJob has all the settings of one watched file.
type watchJob struct {
	watchedFile
	options   string // only to notice a change; see Settings.watchFormat
	maxChange float64
}

func newTableJobs(settings *Settings) *tableJobs {
	jobs := &tableJobs{changedCh: make(chan struct{}, 1), mirrors: map[mirrorSetting]*mirror.Mirror{}}
	jobs.configure(settings)
	return jobs
}

// configure lets runTableJobs act on the result of agent.currentSettings.
func (j *tableJobs) configure(settings *Settings) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.settings = settings
	wait.Wake(j.changedCh)
}

// runTableJobs keeps the running jobs equal to the settings until ctx ends.
func (a *fullAgent) runTableJobs(ctx context.Context) {
	var mirrors task.Jobs[mirrorJob]
	defer mirrors.Stop()
	var watchers task.Jobs[watchJob]
	defer watchers.Stop()
	for {
		select {
		case <-a.tableJobs.changedCh:
		case <-ctx.Done():
			return
		}
		settings := a.currentSettings()
		mirrors.Reconcile(ctx, settings.mirrorJobs(), a.runMirror)
		watchers.Reconcile(ctx, settings.watchJobs(), func(ctx context.Context, job watchJob) {
			warnings, clearWarnings := a.warnings.Scope()
			defer clearWarnings()
			a.newFileWatcher(ctx, settings, job.watchedFile, warnings).Run(ctx)
		})
	}
}

// mirrorJobs returns the mirrors by their paths.
func (s *Settings) mirrorJobs() map[string]mirrorJob {
	jobs := map[string]mirrorJob{}
	for _, m := range s.mirrors {
		jobs[m.target.Map] = mirrorJob{mirrorSetting: m, postfixConfig: s.postfixConfig}
	}
	return jobs
}

// publishManualReloads keeps the other nodes informed of manualReloads, which also depends on main.cf, until ctx ends.
func (a *fullAgent) publishManualReloads(ctx context.Context) {
	a.postfix.Watch(ctx, func() {
		mirror.ManualReloads{Board: a.board}.Publish(a.manualReloads(ctx))
	})
}

// manualReloads returns the tables with a mirror that takes effect only when an operator reloads Postfix.
func (a *fullAgent) manualReloads(ctx context.Context) []string {
	if a.reloads.RequestFile != "" {
		return nil
	}
	var tables []string
	for _, m := range a.currentSettings().mirrors {
		if !stamp.IsNeeded(m.target.String()) {
			continue
		}
		dirs, isComplete := a.postfix.InstancesToReload(ctx, m.target.String())
		if len(dirs) > 0 || !isComplete {
			tables = append(tables, m.table)
		}
	}
	return tables
}

// newReloads returns what asks for a reload of Postfix after a mirror has changed.
func (a *fullAgent) newReloads() *mirror.Reloads {
	return &mirror.Reloads{
		RequestFile: a.settings.reloadFile,
		Warnings:    a.warnings,
		Instances: func(ctx context.Context, target string) ([]string, bool) {
			return a.postfix.InstancesToReload(ctx, target)
		},
		LoadedAt: func(ctx context.Context, target string) (time.Time, bool) {
			return a.postfix.LoadedAt(ctx, map[string]string{target: ""})
		},
	}
}

// watchJobs returns the watched files by their tables and paths.
func (s *Settings) watchJobs() map[string]watchJob {
	jobs := map[string]watchJob{}
	for _, file := range s.watchFiles {
		options := slices.DeleteFunc(slices.Clone(s.watchOptions), func(option watchOption) bool { return option.table != file.table })
		jobs[file.table+"="+filepath.Clean(file.path)] = watchJob{watchedFile: file, options: fmt.Sprint(options), maxChange: s.watchMaxChange}
	}
	return jobs
}

func (a *fullAgent) runMirror(ctx context.Context, job mirrorJob) {
	warnings, clearWarnings := a.warnings.Scope()
	defer clearWarnings()
	m := &mirror.Mirror{
		Table:     job.table,
		Target:    job.target,
		Aliases:   job.aliases,
		Node:      mirror.NodeSource{Node: a.node},
		ConfigDir: job.postfixConfig,
		Logger:    a.log,
		Warnings:  warnings,
		Reloads:   a.reloads,
	}
	a.tableJobs.addMirror(job.mirrorSetting, m)
	defer a.tableJobs.removeMirror(job.mirrorSetting)
	m.Run(ctx)
}

func (j *tableJobs) addMirror(setting mirrorSetting, m *mirror.Mirror) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mirrors[setting] = m
}

func (j *tableJobs) removeMirror(setting mirrorSetting) {
	j.mu.Lock()
	defer j.mu.Unlock()
	delete(j.mirrors, setting)
}

// hasLaggingMirror reports whether Postfix may be reading a mirror that is older than a version of its table.
func (j *tableJobs) hasLaggingMirror(table string, version uint64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.ContainsFunc(j.settings.mirrors, func(setting mirrorSetting) bool {
		running := j.mirrors[setting]
		return setting.table == table && (running == nil || running.MayLag(version))
	})
}

// awaitMirrors implements cluster.Config.AwaitMirrors.
func (j *tableJobs) awaitMirrors(ctx context.Context, applied *fsm.State, index uint64) (behind int) {
	j.mu.Lock()
	configured := j.settings.mirrors
	running := maps.Clone(j.mirrors)
	j.mu.Unlock()

	for _, setting := range configured {
		m := running[setting]
		if m == nil || !m.Await(ctx, applied, index) {
			behind++
		}
	}
	return behind
}

// mirrorStates returns the states for the status. An exact copy of a stale table does not count as current.
func (a *fullAgent) mirrorStates() []api.MirrorState {
	states := a.tableJobs.mirrorStates()
	for i, state := range states {
		_, isStale := a.staleness.Of(state.Table)
		if state.Current && (isStale || a.node.CheckServing(state.Table) != nil) {
			states[i].Current = false
			states[i].Stale = true
		}
	}
	return states
}

// mirrorStates returns the state of each configured mirror, including those that have yet to start.
func (j *tableJobs) mirrorStates() []api.MirrorState {
	j.mu.Lock()
	defer j.mu.Unlock()
	states := []api.MirrorState{}
	for _, setting := range j.settings.mirrors {
		state := api.MirrorState{Table: setting.table, Target: setting.target.String()}
		if running := j.mirrors[setting]; running != nil {
			state = running.State()
		}
		states = append(states, state)
	}
	return states
}
