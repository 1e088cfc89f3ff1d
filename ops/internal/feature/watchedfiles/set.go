// Package watchedfiles implements the setting watch_file. With "watch_file = virtual=/etc/postfix/virtual", each change of that file is
// imported into the raft table "virtual". Package filewatch watches one file; this package connects each watcher to the rest of the agent.
//
// A file is called published if "postraft adopt --watch" has set it up: Postfix on this host keeps reading the file itself, and the other
// relays read the raft table.
package watchedfiles

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/private"
	"postraft/dict/wait"
	"postraft/fsm"
	"postraft/ops/client"
	"postraft/ops/filewatch"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/filestate"
	"postraft/ops/internal/postfix/dbfile"
	"postraft/ops/internal/service"
	"postraft/ops/internal/task"
	"postraft/ops/sourcesync"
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
			warnings, clearWarnings := s.config.Warnings.Scope()
			defer clearWarnings()
			s.newFileWatcher(ctx, settings, job.File, warnings).Run(ctx)
		})
	}
}

// newFileWatcher returns the watcher for one watch_file, which must run under ctx. It keeps the digest of its last import in
// the data directory.
func (s *Set) newFileWatcher(ctx context.Context, settings *Settings, file File, warnings *task.Warnings) *filewatch.Watcher {
	digestFile := adopted.Store(s.config.DataDir).ImportedDigestPath(file.Table)
	digest, err := os.ReadFile(digestFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.config.Logger.Warn("cannot read the digest of the last import", "table", file.Table, "err", err)
	}
	format, _ := settings.Format(file.Table) // The agent has validated its settings.

	// The rules for a file depend on whether it is published, which is not known before the first check.
	s.config.Migrations.CheckOnce(ctx)
	path := s.pathToWatch(file)
	return &filewatch.Watcher{
		Table:   file.Table,
		Path:    path,
		Type:    file.Type,
		Format:  format,
		Options: dict.SourceOptions{Clock: agreedClock{ctx: ctx, node: s.config.Node}},
		Budget:  s.config.Budget,

		ConfigDir: settings.PostfixConfig,
		To: client.ChangeLimit{
			Importer: s.config.Coordinator.FileImporter(),
			Percent:  settings.MaxChange,
		},
		Poll:       s.config.Poll,
		Logger:     s.config.Logger,
		Warnings:   warnings,
		BeforePoll: func(ctx context.Context) filestate.Poll { return s.beginFilePoll(ctx, file.Table) },
		AfterPoll: func(report filestate.Report) {
			s.config.Syncer.ReportFile(file.Table, report)
			s.config.Migrations.ReportWatchedFile(adopted.WatchedFile{Table: file.Table, Path: path, DiffersSince: report.DiffersSince})
		},

		AdoptedDigest:  s.config.Migrations.Digest(file.Table, file.Path),
		ImportedDigest: string(digest),
		SaveDigest:     func(digest string) error { return private.WriteFile(digestFile, []byte(digest)) },
	}
}

// pathToWatch returns the path of a watch_file, with one exception. For a cdb table, "adopt --watch" of version 1.7 has put the path of the
// text into the setting, although Postfix reads only the database. That database is watched instead, if the agent may read it.
func (s *Set) pathToWatch(file File) string {
	database := dict.Name{Type: "cdb", Map: file.Path}
	if err := adopted.CheckReadable(dbfile.FileOf(database.String())); err != nil {
		return file.Path
	}
	if published, _ := s.config.Migrations.PublishedFile(file.Table); published != database {
		return file.Path
	}
	return database.String()
}

// beginFilePoll is filewatch.Watcher.BeforePoll for the watched file of a table.
func (s *Set) beginFilePoll(ctx context.Context, table string) filestate.Poll {
	poll := s.config.Syncer.BeginFilePoll(ctx, table)
	if file, isPublished := s.config.Migrations.PublishedFile(table); isPublished {
		poll.IsPublished = true
		poll.NameInMainCF = file
		poll.ListsRecipients = s.config.Service.ListsRecipients(ctx, file)
	}
	isShared := slices.ContainsFunc(s.config.Node.WatchedFiles(), func(other cluster.WatchedFile) bool {
		return other.Table == table && other.Node != s.config.Node.Name()
	})
	current := s.config.Table(table)
	if isShared {
		poll.SharedTable = current
	} else if poll.IsPublished && current != nil {
		poll.OwnedVersion = current.Version
	}
	return poll
}

// An agreedClock tells the time on which the voters agree. After a start, it waits until the node knows that time or ctx has ended.
type agreedClock struct {
	ctx  context.Context
	node *cluster.Node
}

// Now implements dict.Clock.
func (c agreedClock) Now() time.Time {
	c.node.WaitForTime(c.ctx) // It fails only when the agent stops, and then nothing is committed any more.
	return c.node.Now()
}
