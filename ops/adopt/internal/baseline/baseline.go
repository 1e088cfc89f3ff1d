// Package baseline derives the configuration from which a first migration, a repair and a revert are all planned. It also says what the
// relay had before its migration. It writes no file, and leaves the observed host as it is.
//
// Its main input is the record, which is the file in which each migration lists its changes. A baseline is a copy of that record and of
// main.cf and master.cf, after these steps:
//
//  1. What the record has lost is rebuilt from the configuration (recognize.go, retyped.go).
//  2. The values that a migration has derived from the tables are removed, because each plan derives them again (undo.go).
//  3. A raft table is put back where a template has restored the table that it had replaced (drift.go).
//  4. A file that the operator now wants to keep in use replaces its raft table (putback.go).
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
	if b.Record.State == adopted.Left {
		clear(b.Record.Published) // Their raft tables may have changed since, and must be compared again.
	}

	// Assignments are recognized by their exact values, so they are undone before another step edits those.
	b.undoAssignments()
	b.undoProxyPrefixes()
	b.undoDrifts(b.driftsToRepair())
	if wishes.Apply {
		b.putBackWatched()
	}
	return b, nil
}

// ForRevert returns the baseline of a revert.
func ForRevert(host *observe.Host, wishes Wishes) *Baseline {
	b := Recognize(host, wishes)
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

// Recognize only completes the record. Its result still names every mirror that Postfix reads, even in a value that a revert removes.
func Recognize(host *observe.Host, wishes Wishes) *Baseline {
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

// undoForRevert corrects the settings for a revert. It undoes every drift, because a file that a template has already restored needs the
// current entries too.
func (b *Baseline) undoForRevert(aliases []api.Alias) {
	b.undoAssignments()
	b.undoProxyPrefixes()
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
