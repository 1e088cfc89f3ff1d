// Package baseline derives the starting point from which a migration, a repair and a revert are all planned. It writes no file, and leaves
// the observed host as it is.
//
// A migration replaces an original table, such as hash:/etc/postfix/virtual, by a raft table, such as proxy:raft:virtual. It lists its
// changes in the record, which is the file postraft.adopted. Afterwards, people and tools may edit main.cf, or delete the record. The
// baseline is a copy of main.cf, master.cf and the record in memory, in which such accidents are corrected:
//
//	main.cf    virtual_alias_maps = hash:/etc/postfix/virtual     a template has overwritten the migrated line
//	record     the raft table "virtual" has replaced that file
//	baseline   virtual_alias_maps = proxy:raft:virtual
//
// A plan adds its own changes to the baseline, and then edits whatever differs from the files on disk. So a repair needs no steps of its own.
//
// There are four corrections. Each needs the result of the one before, so their order matters:
//
//  1. completeRecord reconstructs the lost entries of the record from the configuration (recognize.go).
//  2. undoDerivedValues removes the extras that a migration adds to its raft tables, such as "-o alias_maps=..." in master.cf, or "proxy:"
//     before an SQL table. Each plan derives the extras again (undo.go). The restrictions of smtpd(8) are corrected too (restrictions.go).
//  3. undoDrifts puts a raft table back where its original has returned by accident, as in the example (drift.go).
//  4. restoreWatchedOriginals puts an original back if the operator requests that with --watch (watch.go).
//
// The constructors differ in the corrections that they make:
//
//	ForMigration          1 2 3 4   correction 4 only with Options.Apply
//	ForRevert             1 2 3
//	ForInspection         1
//
// Package adopt defines the terms, such as mirror, front end, record and fallback copy.
package baseline

import (
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
)

// Options are the choices of the operator.
type Options struct {
	Only    []string          // import only these parameters, tables or raft tables; empty means all
	Except  []string          // keep these parameters, tables or raft tables local
	Watch   []string          // keep the files of these tables or raft tables in use, and publish their changes
	Repair  bool              // migrate no table that an earlier run has not migrated
	Prefix  string            // prefix of the names of raft tables
	Names   map[string]string // names of raft tables, by maptype:mapname of the Postfix table
	Alias   bool              // use aliases, so that tables that are already proxied keep their names in main.cf
	Caches  bool              // also share the caches of Postfix daemons
	Replace bool              // replace raft tables that have other entries
	Keep    bool              // use raft tables that have other entries as they are, whatever their history
	NoNotes bool              // do not take the comment directly above an entry as its note
	Verbose bool              // do not abridge the keys of a merge
	Force   bool              // migrate generated files too; in a revert, switch Postfix to the original tables even if they fail verification

	Mirrors []api.MirrorState // those that the agent has; nil if it was not asked

	Apply     bool   // package apply will carry out the plan, which may thus have new mirrors and fallback copies
	MirrorDir string // directory for new mirrors; empty means the default
	NoMirrors bool   // leave the tables that require a mirror as they are, and use proxy:raft: for all others
}

// A Baseline is the starting point of a plan. None of its exported methods changes it.
type Baseline struct {
	Observed *observe.Host

	// Settings and Record are the corrected copies of those in Observed.
	Settings *observe.Settings
	Record   *migration.Record

	// Drifts are the places in which an original table has returned by accident, and in which correction 3 has put its raft table back.
	Drifts []Drift

	// MirrorsOfOldType has hash:PATH if the agent writes that mirror, but the operator has changed it to lmdb:PATH in main.cf or master.cf.
	MirrorsOfOldType []api.MirrorState

	// NewlyWatchedTables lists the raft tables whose originals correction 4 has put back, because of Options.Watch.
	NewlyWatchedTables []string

	// Reasons explains to the operator the corrections that change the site's restrictions.
	Reasons []string

	// Mirrors are the mirrors that the agent writes. In a revert, they include those that only the record lists.
	Mirrors []api.MirrorState

	// MirrorDir is the directory for new mirrors, or empty if there can be none. In a migration, WhyNoMirrors then has the reason.
	MirrorDir    string
	WhyNoMirrors string

	options Options
}

// ForMigration returns the baseline of a migration or a repair. It fails if main.cf cannot refer to the directory for mirrors.
func ForMigration(host *observe.Host, options Options) (*Baseline, error) {
	b := asObserved(host, options)
	if err := b.chooseMirrorDir(); err != nil {
		return nil, err
	}
	b.completeRecord()
	wasReverted := b.Record.State == migration.Reverted
	if wasReverted {
		// The agent has imported no file since the revert. So the plan must compare each file with its raft table again.
		clear(b.Record.WatchedFiles)
	}

	b.undoDerivedValues()
	b.correctRestrictions()
	b.undoDrifts(b.driftsToRepair())
	if options.Apply {
		b.restoreWatchedOriginals()
	}
	return b, nil
}

// ForRevert returns the baseline of a revert. It undoes every drift, because a file that a template has already restored needs the
// current entries too.
func ForRevert(host *observe.Host, options Options) *Baseline {
	b := asObserved(host, options)
	b.completeRecord()
	b.undoDerivedValues()
	b.undoDeferrals()
	b.removeDeferLookups()
	b.removeRestartStamp()
	current := b.CurrentConfiguration(host.Agent.Status.Aliases)
	if current.IsMigrated(b.Record) {
		b.undoDrifts(b.findDrifts(current))
	}

	// The agent may be down, or may have lost its settings, so the record adds to what it has reported.
	b.Mirrors = observe.WithRecordedMirrors(b.Mirrors, b.Record)
	return b
}

// ForInspection returns a baseline with a complete record, but without the other corrections. The overrides in master.cf remain, so the
// baseline contains every mirror that Postfix reads.
func ForInspection(host *observe.Host, options Options) *Baseline {
	b := asObserved(host, options)
	b.completeRecord()
	return b
}

// asObserved returns a baseline without any correction.
func asObserved(host *observe.Host, options Options) *Baseline {
	return &Baseline{
		Observed:  host,
		Settings:  host.Settings.Clone(),
		Record:    host.Record.Clone(),
		Mirrors:   options.Mirrors,
		MirrorDir: options.MirrorDir,
		options:   options,
	}
}

// undoDerivedValues removes the values that a migration has assigned, such as "-o alias_maps=..." in master.cf, and each "proxy:" that it has
// put before a table. An assigned value is recognized by its exact text, so undoAssignments must precede the steps that edit that text.
func (b *Baseline) undoDerivedValues() {
	b.undoAssignments()
	b.undoProxyPrefixes()
}

// Scanner returns a scanner for the tables of a configuration. It proposes mirrors only if there is a directory for them.
func (b *Baseline) Scanner() usage.Scanner {
	return usage.Scanner{Host: b.Observed, AllowMirrors: b.MirrorDir != "", WhyNoMirrors: b.WhyNoMirrors}
}

// Scan returns the tables that the baseline refers to.
func (b *Baseline) Scan() usage.Tables {
	return b.Scanner().Scan(b.Settings)
}
