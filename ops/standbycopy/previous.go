package standbycopy

// A starting agent knows less than its previous run did. Its log may lack the last entries, it has not read the configuration of
// Postfix, and it does not know the age of its tables. This file fills those gaps from the copy that the previous run has left.
//
// Invariant: a starting agent never replaces the copy with a less complete one.

import (
	"maps"
	"time"

	"postraft/dict/stale"
	"postraft/fsm/standby"
	"postraft/ops/staleness"
)

// A previousCopy has what is still needed of earlier copies.
type previousCopy struct {
	rules     map[string]*stale.Rule // the newest for each Postfix instance
	confirmed time.Time

	// These describe the copy of the previous run. They are zero if it was unusable.
	index  uint64 // also zero once this run has a successor for that copy
	tables map[string]bool
}

// readPrevious reads the copy in a data directory. An unreadable copy needs no report, because the first update replaces it.
func readPrevious(dataDir string) *previousCopy {
	previous := &previousCopy{rules: map[string]*stale.Rule{}, confirmed: time.Unix(0, 0)}
	file, err := standby.Open(dataDir)
	if err != nil {
		return previous
	}
	defer file.Close()

	summary, err := file.Summary()
	if err != nil {
		// The rules survive damage to the tables.
		settings, _ := file.Settings()
		maps.Copy(previous.rules, settings.Rules)
		return previous
	}
	maps.Copy(previous.rules, summary.Rules)
	previous.confirmed = file.Confirmed
	previous.index = summary.Index
	previous.tables = summary.Tables
	return previous
}

// PreviousRun returns what the copy in a data directory says about new domains. An unreadable copy says nothing.
func PreviousRun(dataDir string) staleness.PreviousRun {
	file, err := standby.Open(dataDir)
	if err != nil {
		return staleness.PreviousRun{}
	}
	defer file.Close()

	summary, err := file.Summary()
	if err != nil {
		return staleness.PreviousRun{}
	}
	return staleness.PreviousRun{NewDomains: summary.NewDomains, Index: summary.Index}
}

// successor returns the copy to write for the agent's current settings and tables, or nil if the file must stay as it is. It updates p:
// the rules are merged, and a copy that it returns becomes the previous one.
func (p *previousCopy) successor(current standby.Copy, isLookedUp func(table string) bool) *standby.Copy {
	// The agent may learn of a Postfix instance only when its front end connects. Until then, the rule of that instance stays, and
	// so do all tables of the previous copy, because isLookedUp cannot know which of them that instance uses.
	maps.Copy(p.rules, current.Rules)
	knowsAllInstances := len(current.Rules) == len(p.rules) // The merge has kept no rule that current lacks.
	next := &standby.Copy{Settings: current.Settings, Confirmed: current.Confirmed}
	next.Rules = maps.Clone(p.rules)
	next.State = standby.Select(current.State, func(table string) bool {
		return isLookedUp(table) || !knowsAllInstances && p.tables[table]
	})

	if p.isBetterThan(next) {
		return nil
	}
	p.index = 0 // From now on, isBetterThan is false.
	if next.Confirmed.IsZero() {
		next.Confirmed = p.confirmed
	}
	p.confirmed = next.Confirmed
	return next
}

// isBetterThan reports whether the copy of the previous run is more complete than next.
//
// A lower index alone does not show that, because a new cluster counts from the start. Such tables win once a leader has confirmed
// them, unless there are none, as on a node that has lost its log.
func (p *previousCopy) isBetterThan(next *standby.Copy) bool {
	if next.State.Index >= p.index {
		return false
	}
	return next.Confirmed.IsZero() || len(next.State.Tables()) == 0
}
