// Package diff works out the difference between the observed and the wanted configuration of a relay. The result is a Change, which
// is a list of edits. Steps presents it to the operator, and package apply carries it out, so a preview shows exactly what is done.
package diff

import (
	"maps"
	"slices"

	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/internal/postfix/cfedit"
	"postraft/ops/internal/relay/adopted"
)

// A Change is the difference between the observed and the wanted configuration, as edits. The groups of edits are carried out in
// the order of the fields, and Postfix works after each single edit.
type Change struct {
	Connect    []Edit // add the front end
	Tables     []Edit // replace the tables, and adjust their approvals
	Disconnect []Edit // remove the front end

	// Trial takes --standby from a new front end while it is tested. With it, one that cannot reach the agent would pass.
	Trial []Edit

	undo []Edit // revert connect and tables

	Record          *adopted.Record        // as it is after the change
	AddedSettings   []observe.AgentSetting // of the agent
	RemovedSettings []observe.AgentSetting
}

// between returns the change from the observed settings to the wanted ones. It lacks new approvals; see addApprovals.
func between(observed *observe.Settings, wanted *plan.Wanted) *Change {
	c := &Change{
		Tables:          parameterEdits(observed, wanted.Values),
		Record:          wanted.Record,
		AddedSettings:   wanted.NewSettings,
		RemovedSettings: wanted.ObsoleteSettings,
	}
	for _, e := range c.Tables {
		if place := observed.ByName[e.Target]; place != nil {
			c.undo = append(c.undo, setParameter(place, place.Raw))
		} else {
			c.undo = append(c.undo, removeOverride(observe.NewPlace(e.Target, "")))
		}
	}
	return c
}

// parameterEdits returns the edits that give all places their wanted values.
//
// A daemon that refuses proxy: must have its override whenever main.cf has the raft table, so overrides are added before the other
// edits and removed after them. A table must be approved as long as anything uses it, so approvals are withdrawn last.
func parameterEdits(observed *observe.Settings, wanted map[string]string) []Edit {
	var added, changed, removed, withdrawn []Edit
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		if observed.ByName[name] == nil {
			added = append(added, setParameter(observe.NewPlace(name, ""), wanted[name]))
		}
	}
	for _, place := range observed.Places {
		value, isWanted := wanted[place.String()]
		switch {
		case !isWanted:
			removed = append(removed, removeOverride(place))
		case observe.WithCommas(value) == observe.WithCommas(place.Raw):
			continue
		case observe.IsListOfUnusedTables(place.Param):
			withdrawn = append(withdrawn, setParameter(place, value))
		default:
			changed = append(changed, setParameter(place, value))
		}
	}
	return slices.Concat(added, changed, removed, withdrawn)
}

// all returns the edits that lead from the observed files to their final form.
func (c *Change) all(observed *observe.Settings) []Edit {
	return slices.Concat(cleanUpEdits(observed), c.Connect, c.Tables, c.Disconnect)
}

// recordExplicitDefaults records for each parameter that loses its default value whether main.cf has a line for it. The way back
// needs that to restore the file byte for byte.
func (c *Change) recordExplicitDefaults(observed *observe.Settings) {
	var params []string
	if !observed.IsUnfinished() { // Otherwise the lines of these may be from the unfinished run.
		params = observe.ApprovalParams()
	}
	for _, e := range c.Tables {
		if !slices.Contains(observe.ApprovalParams(), e.Target) {
			params = append(params, e.Target)
		}
	}
	mainCF := cfedit.ParseMain(observed.MainCF)
	for _, param := range params {
		place := observed.Place(param)
		if place.Raw != place.Default {
			continue
		}
		c.Record.ExplicitDefaults = without(c.Record.ExplicitDefaults, param)
		if _, hasLine := mainCF.Value(param); hasLine {
			c.Record.ExplicitDefaults = append(c.Record.ExplicitDefaults, param)
		}
	}
	slices.Sort(c.Record.ExplicitDefaults)
}

func without(list []string, member string) []string {
	return slices.DeleteFunc(list, func(other string) bool { return other == member })
}
