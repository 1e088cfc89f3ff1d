// Package watchedfiles implements the setting watch_file. With "watch_file = virtual=/etc/postfix/virtual", each change of that file is
// imported into the raft table "virtual". Package filewatch watches one file; this package connects each watcher to the rest of the agent.
//
// A file is called published if "postraft adopt --watch" has set it up: Postfix on this host keeps reading the file itself, and the other
// relays read the raft table.
package watchedfiles

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/dict/base/wait"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/ops/adopt/adopted"
	"postraft/ops/host/task"
	"postraft/ops/service"
	"postraft/ops/source/sourcesync"
)

// Config connects a Set to the agent.
type Config struct {
	DataDir     string
	Node        *cluster.Node
	Service     *service.Service
	Syncer      *sourcesync.Syncer      // tells the other nodes the state of each file
	Coordinator *sourcesync.Coordinator // commits the imports
	Migrations  *adopted.Monitor        // knows which files are published

	// Table returns a table, or nil if it is missing or the node is still catching up.
	Table func(name string) *fsm.Table

	Budget   *budget.Budget // nil means no limit
	Logger   *slog.Logger
	Warnings *task.Warnings
	Poll     time.Duration // how often each file is checked; zero means the default
}

// A Set runs the watchers of a host. A reload adds, replaces and removes them, and leaves the others undisturbed.
type Set struct {
	config    Config
	settings  atomic.Pointer[Settings]
	changedCh chan struct{} // has an element if settings has changed
}

// NewSet returns a Set, which has no files until Configure is called.
func NewSet(config Config) *Set {
	return &Set{config: config, changedCh: make(chan struct{}, 1)}
}

// Configure replaces the settings. It does not wait for Run to act on them.
func (s *Set) Configure(settings Settings) {
	// The syncer tracks the state of each file, and the node lists the files in its status.
	files := settings.OfNode(s.config.Node.Name())
	s.config.Syncer.SetWatchedFiles(files)
	s.config.Node.SetWatchedFiles(files)

	s.settings.Store(&settings)
	wait.Wake(s.changedCh)
}

// Run keeps one watcher running for each file, until ctx ends.
func (s *Set) Run(ctx context.Context) {
	var watchers task.Jobs[job]
	defer watchers.Stop()
	for {
		select {
		case <-s.changedCh:
		case <-ctx.Done():
			return
		}
		settings := s.settings.Load()
		watchers.Reconcile(ctx, settings.jobs(), func(ctx context.Context, job job) {
			// The rules for a file depend on whether it is published, which is not known before the first check of the migration.
			s.config.Migrations.CheckOnce(ctx)

			warnings, clearWarnings := s.config.Warnings.Scope()
			defer clearWarnings()
			s.newFileWatcher(ctx, settings, job.File, warnings).Run(ctx)
		})
	}
}
