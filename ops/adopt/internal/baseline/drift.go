package baseline

import (
	"slices"

	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/postfix/cfedit"
)

// A template or a package upgrade can put an original table back in place of its raft table. That is called a drift:
//
//	record     the raft table "virtual" has replaced hash:/etc/postfix/virtual
//	observed   virtual_alias_maps = hash:/etc/postfix/virtual
//	baseline   virtual_alias_maps = proxy:raft:virtual
//
// The original lacks all changes since the migration, so a plan must not depend on it. This file finds the drifts, and undoes them.

// A Drift is a use of an original table in a parameter that should have its raft table.
type Drift struct {
	Table     *usage.Found // the original table
	Use       *usage.Use
	RaftTable string // the name of the raft table that it has displaced
}

// findDrifts returns the drifts of the baseline. If several raft tables have replaced one use over time, the latest counts.
func (b *Baseline) findDrifts(live adopted.Live) []Drift {
	tables := b.Scan()
	var found []Drift
	isFound := map[*usage.Use]bool{}
	for _, replacement := range slices.Backward(b.Record.ActiveReplacements()) {
		original := tables.Named(live.RevertedTo(b.Record, replacement))
		if original == nil {
			continue
		}
		for _, use := range original.Uses {
			isInParameter := use.Parameter.String() == replacement.Parameter && !use.IsInExpression()
			if isInParameter && !isFound[use] {
				isFound[use] = true
				found = append(found, Drift{Table: original, Use: use, RaftTable: replacement.RaftTable})
			}
		}
	}
	return found
}

// driftsToRepair returns the drifts whose raft tables are put back as they are. The others are planned like new tables.
func (b *Baseline) driftsToRepair() []Drift {
	// --replace imports the originals again. By hand, they must be compared again, because only --apply carries their edits over.
	if b.wishes.Replace || !b.wishes.Apply {
		return nil
	}
	live := b.Live(b.Observed.Agent.Status.Aliases)
	if !live.IsMigrated(b.Record) {
		return nil
	}
	referrers := b.Settings.Referrers()
	return slices.DeleteFunc(b.findDrifts(live), func(drift Drift) bool {
		isAgentReachable := b.Observed.Agent.Err == nil
		isDropped := isAgentReachable && !b.Observed.Agent.HasTable(drift.RaftTable)
		return isDropped || drift.isOverruledBy(b.wishes, referrers)
	})
}

// isOverruledBy reports whether the operator wants another raft table for the original (--name), or none (--except).
func (drift Drift) isOverruledBy(wishes Wishes, referrers map[string][]*observe.Parameter) bool {
	if name, isNamed := wishes.Names[drift.Table.Name.String()]; isNamed && name != drift.RaftTable {
		return true
	}
	return slices.ContainsFunc(wishes.Except, func(word string) bool {
		return word == drift.RaftTable || drift.Table.Matches(word, referrers)
	})
}

// undoDrifts puts the raft tables back in the baseline, and updates the record to the originals as they are spelled now.
func (b *Baseline) undoDrifts(drifts []Drift) {
	renames := Renames{}
	for _, drift := range drifts {
		renames.Add(drift.Use.Parameter, drift.Use.Word, b.migratedName(drift))
		// A later --leave should restore the original as the template spells it.
		b.Record.AddReplacement(drift.Use.ReplacedBy(drift.RaftTable))
	}
	b.rename(renames)
	b.Drifts = drifts
}

// migratedName returns the table that a parameter had before its drift. The record does not say whether that was proxy:raft: or a mirror,
// so the migration's choice is repeated.
func (b *Baseline) migratedName(drift Drift) string {
	cannotUseProxy := drift.Use.RequiresMirror && !drift.Use.MirrorFitsInOverride
	isLookedUpOften := drift.Use.Lookups > 0
	prefersMirror := cannotUseProxy || isLookedUpOften
	if mirror := b.RecordedMirror(drift.RaftTable); mirror != "" && prefersMirror {
		return mirror
	}
	return observe.RaftPrefix + drift.RaftTable
}

// Live returns what Postfix and the agent are configured with now, in the form in which package adopted compares that with the record.
func (b *Baseline) Live(aliases []api.Alias) adopted.Live {
	live := adopted.Live{
		Parameter: func(name string) string {
			value, _ := b.Observed.Settings.Expand("${" + name + "}")
			return value
		},
		Master:  cfedit.ParseMaster(b.Observed.Settings.MasterCF),
		Mirrors: map[string]string{},
		Aliases: map[string]string{},
		DataDir: b.Observed.Agent.ConfirmedDataDir(),
	}
	for _, m := range b.Mirrors {
		live.Mirrors[m.Target] = m.Table
	}
	for _, alias := range aliases {
		live.Aliases[alias.Name] = alias.Table
	}
	return live
}
