// Package baseline derives the configuration from which a first migration, a repair and a revert are all planned. It also says what the
// relay had before its migration. It writes no file, and leaves the observed host as it is.
//
// A migration replaces an original table, such as hash:/etc/postfix/virtual, by a raft table, such as proxy:raft:virtual. It lists its
// changes in a file called the record. A baseline is a copy of that record and of main.cf and master.cf, after up to four steps:
//
//  1. completeRecord rebuilds what the record has lost from the configuration.
//  2. undoDerivedValues removes what a migration has written besides the raft tables, because each plan derives that again.
//  3. undoDrifts puts a raft table back where a template has restored its original. Such a place is called a drift.
//  4. putBackWatched restores an original that the operator now wants to keep in use, with --watch.
//
// Each step works on the result of the previous one. The constructors differ in the steps that they take:
//
//	ForMigration          1 2 3 4
//	ForRevert             1 2 3
//	ForRevertAsRecorded     2 3
//	ForInspection         1
//
// A plan derives the wanted configuration from the baseline, and the edits are its difference from the observed one. A repair therefore
// needs no steps of its own. In this example there is no table to migrate, so the baseline is what is wanted, and one edit results:
//
//	observed   virtual_alias_maps = hash:/etc/postfix/virtual
//	record     the raft table "virtual" has replaced that file
//	baseline   virtual_alias_maps = proxy:raft:virtual
package baseline

import (
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
)

// Wishes are the options of a plan that affect its baseline. A mirror is a local file that the agent keeps equal to a raft table.
type Wishes struct {
	Names   map[string]string // names of raft tables, by type:name of the Postfix table
	Except  []string          // keep these parameters, tables or raft tables local
	Watch   []string          // keep the files of these tables or raft tables in use
	Replace bool              // import the original tables again
	Apply   bool              // package apply will carry out the plan; otherwise the operator runs its commands

	Mirrors   []api.MirrorState // those that the agent has; nil if it was not asked
	MirrorDir string            // directory for new mirrors; empty means the default
	NoMirrors bool              // set up no new mirror
}

// A Baseline is the starting point of a plan. None of its exported methods changes it.
type Baseline struct {
	Observed *observe.Host

	// Settings and Record are the corrected copies of those in Observed.
	Settings *observe.Settings
	Record   *adopted.Record

	// Drifts has the parameters in which an original table has displaced its raft table again.
	Drifts []Drift

	// RetypedMirrors are the mirrors of earlier runs that Postfix now names with another type. They have their previous names.
	RetypedMirrors []api.MirrorState

	// PutBack has the raft tables that are replaced by their originals again, because Wishes.Watch names them; see putback.go.
	PutBack []string

	// Mirrors are those that the agent has. A revert adds those that only the record has.
	Mirrors []api.MirrorState

	// MirrorDir is the directory for new mirrors, or empty if there can be none. In a migration, WhyNoMirrors then has the reason.
	MirrorDir    string
	WhyNoMirrors string

	wishes Wishes
}

// ForMigration returns the baseline of a migration or a repair. It fails if main.cf cannot name the directory for mirrors.
func ForMigration(host *observe.Host, wishes Wishes) (*Baseline, error) {
	b := asObserved(host, wishes)
	if err := b.chooseMirrorDir(); err != nil {
		return nil, err
	}
	b.completeRecord()
	wasReverted := b.Record.State == adopted.Left
	if wasReverted {
		// Published lists the files that the agent was importing into raft tables. Those tables may have changed since the revert, and
		// must be compared with the files again.
		clear(b.Record.Published)
	}

	b.undoDerivedValues()
	b.undoDrifts(b.driftsToRepair())
	if wishes.Apply {
		b.putBackWatched()
	}
	return b, nil
}

// ForRevert returns the baseline of a revert.
func ForRevert(host *observe.Host, wishes Wishes) *Baseline {
	b := asObserved(host, wishes)
	b.completeRecord()
	b.undoForRevert(host.Agent.Status.Aliases)
	return b
}

// ForRevertAsRecorded is like ForRevert for a host whose agent was not observed. The caller gives the agent's aliases, and the record is
// taken as it is.
func ForRevertAsRecorded(host *observe.Host, wishes Wishes, aliases []api.Alias) *Baseline {
	b := asObserved(host, wishes)
	b.undoForRevert(aliases)
	return b
}

// ForInspection returns a baseline that still names every mirror that Postfix reads, even in a value that a revert removes.
func ForInspection(host *observe.Host, wishes Wishes) *Baseline {
	b := asObserved(host, wishes)
	b.completeRecord()
	return b
}

// asObserved returns a baseline without any correction.
func asObserved(host *observe.Host, wishes Wishes) *Baseline {
	return &Baseline{
		Observed:  host,
		Settings:  host.Settings.Clone(),
		Record:    host.Record.Clone(),
		Mirrors:   wishes.Mirrors,
		MirrorDir: wishes.MirrorDir,
		wishes:    wishes,
	}
}

// undoDerivedValues removes the values that a migration has assigned, such as "-o alias_maps=..." in master.cf, and each "proxy:" that it
// has put before a table. An assigned value is recognized by its text, so it is undone before anything else edits that.
func (b *Baseline) undoDerivedValues() {
	b.undoAssignments()
	b.undoProxyPrefixes()
}

// undoForRevert corrects the settings for a revert. It undoes every drift, because a file that a template has already restored needs the
// current entries too.
func (b *Baseline) undoForRevert(aliases []api.Alias) {
	b.undoDerivedValues()
	if live := b.Live(aliases); live.IsMigrated(b.Record) {
		b.undoDrifts(b.findDrifts(live))
	}

	// The agent may be down, or may have lost its settings, so the record adds to what it has reported.
	b.Mirrors = observe.WithRecordedMirrors(b.Mirrors, b.Record)
}

// Scanner returns a scanner that allows mirrors if there is a directory for them.
func (b *Baseline) Scanner() usage.Scanner {
	return usage.Scanner{Host: b.Observed, AllowMirrors: b.MirrorDir != "", WhyNoMirrors: b.WhyNoMirrors}
}

// Scan returns the tables that the baseline names.
func (b *Baseline) Scan() usage.Tables {
	return b.Scanner().Scan(b.Settings)
}
