package agent

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/private"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/filewatch"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/filestate"
	"postraft/ops/internal/postfix/dbfile"
	"postraft/ops/internal/task"
)

// This file wires the jobs that look at the files of tables.

// adoptedCheckInterval is how often the agent compares this relay with its migration.
const adoptedCheckInterval = 2 * time.Second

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

// newFileWatcher returns the watcher for one watch_file, which must run under ctx. It keeps the digest of its last import in
// the data directory.
func (a *fullAgent) newFileWatcher(ctx context.Context, settings *Settings, file watchedFile, warnings *task.Warnings) *filewatch.Watcher {
	digestFile := adopted.Store(a.settings.Node.DataDir).ImportedDigestPath(file.table)
	digest, err := os.ReadFile(digestFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.log.Warn("cannot read the digest of the last import", "table", file.table, "err", err)
	}
	format, _ := settings.watchFormat(file.table) // validated by Load

	// The rules for a file depend on whether it is published, which is not known before the first check.
	a.migrations.CheckOnce(ctx)
	path := a.pathToWatch(file)
	return &filewatch.Watcher{
		Table:   file.table,
		Path:    path,
		Type:    file.typ,
		Format:  format,
		Options: dict.SourceOptions{Clock: agreedClock{ctx: ctx, node: a.node.Node}},
		Budget:  a.budget,

		ConfigDir: settings.postfixConfig,
		To: client.ChangeLimit{
			Importer: a.coordinator.FileImporter(),
			Percent:  settings.watchMaxChange,
		},
		Poll:       a.options.WatchPoll,
		Logger:     a.log,
		Warnings:   warnings,
		BeforePoll: func(ctx context.Context) filestate.Poll { return a.beginFilePoll(ctx, file.table) },
		AfterPoll: func(report filestate.Report) {
			a.sources.ReportFile(file.table, report)
			a.migrations.ReportWatchedFile(adopted.WatchedFile{Table: file.table, Path: path, DiffersSince: report.DiffersSince})
		},

		AdoptedDigest:  a.migrations.Digest(file.table, file.path),
		ImportedDigest: string(digest),
		SaveDigest:     func(digest string) error { return private.WriteFile(digestFile, []byte(digest)) },
	}
}

// pathToWatch returns the path of a watch_file, with one exception. For a cdb table, "adopt --watch" of version 1.7 has put the path of the
// text into the setting, although Postfix reads only the database. That database is watched instead, if the agent may read it.
func (a *fullAgent) pathToWatch(file watchedFile) string {
	database := dict.Name{Type: "cdb", Map: file.path}
	if err := adopted.CheckReadable(dbfile.FileOf(database.String())); err != nil {
		return file.path
	}
	if published, _ := a.migrations.PublishedFile(file.table); published != database {
		return file.path
	}
	return database.String()
}

// beginFilePoll is filewatch.Watcher.BeforePoll for the watched file of a table.
func (a *fullAgent) beginFilePoll(ctx context.Context, table string) filestate.Poll {
	poll := a.sources.BeginFilePoll(ctx, table)
	if file, isPublished := a.migrations.PublishedFile(table); isPublished {
		poll.IsPublished = true
		poll.ListsRecipients = a.service.ListsRecipients(ctx, file)
	}
	isShared := slices.ContainsFunc(a.node.WatchedFiles(), func(other cluster.WatchedFile) bool {
		return other.Table == table && other.Node != a.node.Name()
	})
	current := a.currentTable(table)
	if isShared {
		poll.SharedTable = current
	} else if poll.IsPublished && current != nil {
		poll.OwnedVersion = current.Version
	}
	return poll
}

// clusterWatchedFiles returns the watched files as the node of the given name reports them to the others.
func (s *Settings) clusterWatchedFiles(node string) []cluster.WatchedFile {
	var files []cluster.WatchedFile
	for _, file := range s.watchFiles {
		files = append(files, cluster.WatchedFile{Node: node, Table: file.table, Path: file.path})
	}
	return files
}

func (a *fullAgent) openMigrationMonitor() *adopted.Monitor {
	runDir, _ := filepath.Abs(a.settings.runDir) // The agent has just created it, so the working directory exists.
	return adopted.Open(adopted.Config{
		Store:    adopted.Store(a.settings.Node.DataDir),
		RunDir:   runDir,
		Postfix:  &a.postfix,
		Board:    a.board,
		Logger:   a.log,
		Table:    a.currentTable,
		Settings: a.migrationSettings,
		Peers:    a.relays.OtherRelays,

		FailedEdits: a.dbWatcher.Failures,
		Unwatched:   func() []string { return filestate.TablesWithFiles(a.sources.Vanished()) },
	})
}

func (a *fullAgent) migrationSettings() adopted.Settings {
	settings := a.currentSettings()
	var watched []string
	for _, file := range settings.watchFiles {
		watched = append(watched, file.table)
	}
	return adopted.Settings{
		ConfigDir: settings.postfixConfig,
		Mirrors:   settings.mirroredTables(),
		Aliases:   a.proxy.Aliases(),
		Watched:   watched,
		Manages:   settings.managesFile,
	}
}

func (a *fullAgent) checkAdoptedFiles(ctx context.Context) {
	task.Every(ctx, cmp.Or(a.options.WatchPoll, adoptedCheckInterval), func() { a.migrations.Check(ctx) })
}

// currentTable returns a table, or nil if it is missing or the node is still catching up.
func (a *fullAgent) currentTable(name string) *fsm.Table {
	state, err := a.node.State()
	if err != nil {
		return nil
	}
	table, _ := state.Table(name)
	return table
}

// managesFile reports whether the agent imports an adopted file, or writes it as a mirror.
func (s *Settings) managesFile(file api.AdoptedFile) bool {
	isWatched := slices.ContainsFunc(s.watchFiles, func(watched watchedFile) bool {
		return watched.table == file.Table && adopted.IsWatchedAs(file, watched.path)
	})
	isMirror := slices.ContainsFunc(s.mirrors, func(m mirrorSetting) bool {
		return m.target.Map == filepath.Clean(file.Path) || m.target.String() == file.Database
	})
	return isWatched || isMirror
}
