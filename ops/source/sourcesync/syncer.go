// Package sourcesync keeps tables equal to external sources: SQL and LDAP servers, the output of commands, and tables of other postraft
// clusters.
//
// A sync never overwrites a change that was made after it started to read; it reads the source again instead. A failed sync leaves the
// last good version in place.
//
// These terms are used throughout:
//
//	source          a query or a command whose rows become the entries of a table, such as SELECT address, goto FROM alias
//	fallback copy   a table with the answers to one of Postfix's queries, which Postfix gets while the database is down
//	database        a list of hosts with one login
//	batch           one sync of those tables of a database that are due together; a command has a batch of its own
//	comparison      a dry run that finds out whether a raft table differs from its server
//	importer        the node that reads a source, or one that watches a file
//
// # Who reads a source
//
// A source belongs to the nodes that define it, and only one of them, its reader, synchronizes it. The sources and fallback copies of one
// database have the same reader, which synchronizes them together (batch.go).
//
//  1. Each node posts a record on the board (site.go): a digest of each definition, and how reading goes. A sync that goes as the
//     previous one did changes no record.
//  2. The leader (see board.Board.Leader) assigns a reader (assign.go). Every node repeats the assignments in its own record, so
//     they outlast an election.
//  3. If the reader fails or is down, the nodes with the same definition try a dry run (jobs.go). The first to succeed becomes the reader,
//     until the original one can read again. Meanwhile, a database host that lags removes no entries (origin.go).
//  4. Every node derives the same warnings from the records (faults.go), and passes "source sync" on to the reader (manual.go).
//
// Imports that are refused alone may be committed together (together.go). While no sync can be stored, each node compares the tables
// that stand in for a server with that server (comparer.go), and tells the others of a difference (sightings.go).
//
// # Stale tables
//
// The records also tell every node which tables may lack changes, including those of watched files (files.go) and of sources that nobody
// defines any more (vanished.go). There are three terms:
//
//   - A table is stale while it may lack recent changes, and current otherwise (stale.go, stalestate.go).
//   - A cause is a present fault that makes a table stale, such as "its source fails on mx1" (causes.go).
//   - A receipt reports a successful sync, such as "began at index 101, wrote version 102". After a restart, an outage or a restore, a
//     table stays stale without any cause until there is a new receipt (receipts.go).
//
// A Syncer does the work of one node, and its Coordinator talks to the others.
package sourcesync

import (
	"cmp"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict/base/wait"
	"postraft/dict/budget"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/source"
	"postraft/proxy/copylag"
)

// A Table configures the source of one table.
type Table struct {
	Table  string
	Type   string // used if the table does not exist yet; empty means hash
	Source source.Source

	// Setting is the source as written in postraft.cf, including the arguments of a command. It must not leave the host.
	Setting string

	Every time.Duration // interval between syncs

	// IsAdaptive makes Every the longest interval. A source that is cheap to read is then read more often; see IntervalFor.
	IsAdaptive bool
}

// Config is the configuration of a Syncer.
type Config struct {
	Tables   []Table
	Logger   *slog.Logger
	Warnings *task.Warnings // receives the faults of all sources in the cluster

	// HasOriginal reports whether Postfix on this host asks the server of a table's source first, and so needs the raft table only in an
	// outage. It must not block. Nil means that it never does.
	HasOriginal func(table string) bool

	// EmptiedChanged is called when the result of IsEmptied has changed for some table. It may be nil.
	EmptiedChanged func()

	// Budget limits the memory for reading sources. Nil means no limit.
	Budget *budget.Budget

	// PostfixConfigDir selects the Postfix instance whose postmap(1) a source may query. Empty means
	// the default instance.
	PostfixConfigDir string

	// CompareEvery is the interval at which definitions are read again, and other nodes are asked for their progress. Zero means one
	// second.
	CompareEvery time.Duration
}

// A Syncer synchronizes tables from their sources. It implements service.Sources and is safe for
// concurrent use.
type Syncer struct {
	config      Config // Tables and PostfixConfigDir are only the initial values
	reads       readTracker
	databases   databaseReaders
	losses      lossTracker
	lineages    lineageStore
	proposals   proposalStore
	files       ownFiles
	lags        *copylag.Tracker
	coordinator atomic.Pointer[Coordinator] // nil without one

	postfixVersion postfixVersion

	tracked atomic.Pointer[map[string]*trackedSource] // by table; the map is never modified

	configureMu  sync.Mutex    // serializes Configure
	configuredCh chan struct{} // wakes the Coordinator after Configure and SetWatchedFiles
}

// New returns a Syncer. It synchronizes only on request, until the Coordinator from Join runs.
func New(config Config) *Syncer {
	config.CompareEvery = cmp.Or(config.CompareEvery, defaultCompareInterval)
	s := &Syncer{config: config, configuredCh: make(chan struct{}, 1)}
	s.lags = copylag.NewTracker(s.SyncState)
	s.lags.UseVersions(s.versionOf)
	s.tracked.Store(&map[string]*trackedSource{})
	s.Configure(config.Tables, config.PostfixConfigDir)
	return s
}

// Configure replaces Config.Tables and Config.PostfixConfigDir. A source that is unchanged keeps its schedule.
func (s *Syncer) Configure(tables []Table, postfixConfigDir string) {
	s.configureMu.Lock()
	defer s.configureMu.Unlock()

	// A source that has only just been read must be registered before its definition is replaced; see vanished.go.
	if c := s.coordinator.Load(); c != nil {
		c.update()
	}
	next := map[string]*trackedSource{}
	for _, table := range tables {
		src := s.trackedSources()[table.Table]
		if src == nil || src.table != table || src.postfixConfigDir != postfixConfigDir {
			src = &trackedSource{table: table, postfixConfigDir: postfixConfigDir}
		}
		next[table.Table] = src
	}
	s.tracked.Store(&next)
	wait.Wake(s.configuredCh)
}

// trackedSources returns the sources that this node defines, by table.
func (s *Syncer) trackedSources() map[string]*trackedSource {
	return *s.tracked.Load()
}

// SourceOf implements service.Sources.
func (s *Syncer) SourceOf(table string) (api.SourceState, bool) {
	if c := s.coordinator.Load(); c != nil {
		if shared, isDefined := c.site.Load().sources[table]; isDefined {
			return shared.describe(), true
		}
	}
	if src := s.trackedSources()[table]; src != nil {
		return src.report().describe(table), true
	}
	return api.SourceState{}, false
}

// FallbackSources returns the sources of this node that fill fallback copies, by table.
func (s *Syncer) FallbackSources() map[string]source.Source {
	sources := map[string]source.Source{}
	for table, src := range s.trackedSources() {
		if src.table.Source.IsFallback() {
			sources[table] = src.table.Source
		}
	}
	return sources
}
