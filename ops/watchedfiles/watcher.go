package watchedfiles

// This file configures the watcher for one setting such as "watch_file = virtual=/etc/postfix/virtual". The watcher imports that file
// whenever it changes, and reports after each look whether the raft table is up to date.

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/base/private"
	"postraft/ops/adopt/adopted"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/client"
	"postraft/ops/host/task"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/source/filestate"
	"postraft/ops/watchedfiles/filewatch"
)

// newFileWatcher returns the watcher for one watch_file, which must run under ctx. It keeps the digest of its last import in
// the data directory.
func (s *Set) newFileWatcher(ctx context.Context, settings *Settings, file File, warnings *task.Warnings) *filewatch.Watcher {
	digestFile := adoptedfile.Store(s.config.DataDir).ImportedDigestPath(file.Table)
	digest, err := os.ReadFile(digestFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.config.Logger.Warn("cannot read the digest of the last import", "table", file.Table, "err", err)
	}
	format, _ := settings.Format(file.Table) // The agent has validated its settings.

	path := s.pathToWatch(file)
	return &filewatch.Watcher{
		Table:   file.Table,
		Path:    path,
		Type:    file.Type,
		Format:  format,
		Options: dict.SourceOptions{Clock: agreedClock{ctx: ctx, node: s.config.Node}},

		Budget:     s.config.Budget,
		OnShortage: func() { s.config.Node.FSM().EvictVersions(file.Table) },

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

		// With these, a starting watcher can tell whether the file has changed since the migration or since its last import.
		AdoptedDigest:  s.config.Migrations.Digest(file.Table, file.Path),
		ImportedDigest: string(digest),
		SaveDigest:     func(digest string) error { return private.WriteFile(digestFile, []byte(digest)) },
	}
}

// pathToWatch returns the PATH of a text file, or the TYPE:PATH of a database. That is the value in watch_file, with one exception. For a
// cdb table, a stored setting may have the path of the text, although Postfix reads only the database. That database is watched instead, if
// the agent may read it.
func (s *Set) pathToWatch(file File) string {
	database := dict.Name{Type: "cdb", Map: file.Path}
	if err := adoptedfile.CheckReadable(dbfile.FileOf(database.String())); err != nil {
		return file.Path
	}
	if published, _ := s.config.Migrations.PublishedFile(file.Table); published != database {
		return file.Path
	}
	return database.String()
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
