// Package diff works out the difference between the observed and the wanted configuration of a relay. The result is a Change, which
// is a list of edits. Steps presents it to the operator, and package apply carries it out, so a preview shows exactly what is done.
//
// Package adopt defines the terms, such as mirror, front end, record and fallback copy.
package diff

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/cfedit"
)

// A Change has the edits of main.cf and master.cf that lead from the observed configuration to the wanted one. A migration has the
// groups Connect and Tables, and its revert has Tables and Disconnect. For example:
//
//	Connect  postconf -Me "proxymap/unix=proxymap unix - - n - 1 postraft_proxymap ..."
//	Tables   postconf -e "virtual_alias_maps = proxy:raft:virtual"
//
// Invariant: Postfix works after each single edit, if they are made in the order Connect, Tables, Disconnect.
type Change struct {
	Connect    []Edit // put the front end, which is postraft's proxymap(8), into master.cf
	Tables     []Edit // replace the names of tables, and adjust proxy_read_maps and proxy_write_maps
	Disconnect []Edit // take the front end out of master.cf

	// Trial follows Connect only while a new or edited front end is tested. It removes the option --standby, with which a front end that
	// cannot reach the agent would answer from its copy on disk, and pass the test.
	//
	// In a revert, Trial adds a missing --passthrough, and lasts until Disconnect.
	Trial []Edit

	// Broken names the proxymap services that Connect or Disconnect edits, and that cannot work with their present lines.
	Broken []string

	// undo reverts Connect and Tables. It is only printed, for an operator who migrates by hand.
	undo []Edit

	// Record is the record of this host's migrations, as it is after the change.
	Record *migration.Record

	// These are the changes to the agent's own configuration.
	AddedSettings   []observe.AgentSetting
	RemovedSettings []observe.AgentSetting

	// Watches are the files that the agent must get the right to read, unless it has that.
	Watches []api.AdoptedFile

	// RestartStamp must exist before Postfix is switched. It is zero if the relay needs none.
	RestartStamp dict.Name

	// ObsoleteRestartStamps are to be deleted afterwards.
	ObsoleteRestartStamps []string
}

// AllEdits returns the edits that lead to the wanted configuration, in their order.
func (c *Change) AllEdits() []Edit {
	return slices.Concat(c.Connect, c.Tables, c.Disconnect)
}

// newChange returns the change that gives the parameters their wanted values. The caller adds the edits for the front end, and those
// that add tables to proxy_read_maps and proxy_write_maps.
func newChange(observed *observe.Settings, wanted *plan.Wanted) *Change {
	c := &Change{
		Tables:          parameterEdits(observed, wanted),
		Record:          wanted.Record,
		AddedSettings:   wanted.NewSettings,
		RemovedSettings: wanted.ObsoleteSettings,
		Watches:         wanted.Watches,
		RestartStamp:    wanted.RestartStamp,

		ObsoleteRestartStamps: wanted.ObsoleteRestartStamps,
	}
	c.undo = undoEdits(observed, c.Tables)
	return c
}

// undoEdits returns the edits that give the targets of some edits their observed values again. A new parameter is removed last, because
// the others may depend on it until then.
func undoEdits(observed *observe.Settings, edits []Edit) []Edit {
	var restored, removed []Edit
	for _, edit := range edits {
		if parameter := observed.ByName[edit.Target]; parameter != nil {
			restored = append(restored, setOrResetParameter(parameter, parameter.Raw))
		} else {
			removed = append(removed, removeParameter(observe.NewParameter(edit.Target, "")))
		}
	}
	return slices.Concat(restored, removed)
}

// parameterEdits returns the edits that give all parameters their wanted values. Two rules decide their order:
//
//   - A daemon that refuses proxy: must have its override whenever main.cf has the raft table. Likewise, a restriction class must
//     be defined as long as it is listed. So new parameters are added before the values change, and removed afterwards.
//   - proxy_read_maps must list a table as long as anything uses it. So such lists are edited last.
func parameterEdits(observed *observe.Settings, wanted *plan.Wanted) []Edit {
	var added, changed, removed, tableLists []Edit
	for _, name := range slices.Sorted(maps.Keys(wanted.Values)) {
		if observed.ByName[name] == nil {
			added = append(added, setOrResetParameter(observe.NewParameter(name, ""), wanted.Values[name]))
		}
	}
	for _, parameter := range observed.Parameters {
		value, isWanted := wanted.Values[parameter.String()]
		switch {
		case !isWanted:
			removed = append(removed, removeParameter(parameter))
		case observe.IsSameList(value, parameter.Raw):
			continue
		case observe.OnlyListsTables(parameter.Name):
			tableLists = append(tableLists, editExisting(parameter, value, wanted.Record))
		default:
			changed = append(changed, editExisting(parameter, value, wanted.Record))
		}
	}
	return slices.Concat(added, changed, removed, tableLists)
}

// editExisting returns the edit that gives an observed parameter another value.
func editExisting(parameter *observe.Parameter, value string, record *migration.Record) Edit {
	isForParameter := func(assignment migration.Assignment) bool { return assignment.Parameter == parameter.String() }
	isAssignedByMigration := slices.ContainsFunc(record.Assignments, isForParameter) // as alias_database may be
	if isAssignedByMigration && parameter.Service == "" {
		// The line stays even if the value is the default, because a revert could not put it back where it was.
		return writeMainCFLine(parameter.Name, value)
	}
	return setOrResetParameter(parameter, value) // This removes the line from main.cf if the value is the default.
}

// recordExplicitDefaults records which parameters main.cf sets to their default value explicitly, among those that the change may edit.
// When the migration is reverted, such a line must stay, while a line that the migration has added must go.
func (c *Change) recordExplicitDefaults(observed *observe.Settings) {
	mainCF := cfedit.ParseMain(observed.MainCF)
	for _, param := range c.paramsToRecord(observed) {
		parameter := observed.Parameter(param)
		if parameter.Raw != parameter.Default {
			continue
		}
		c.Record.ExplicitDefaults = without(c.Record.ExplicitDefaults, param)
		if _, hasLine := mainCF.Value(param); hasLine {
			c.Record.ExplicitDefaults = append(c.Record.ExplicitDefaults, param)
		}
	}
	slices.Sort(c.Record.ExplicitDefaults)
}

// paramsToRecord returns the parameters that the change may edit, and whose present lines are the site's own.
func (c *Change) paramsToRecord(observed *observe.Settings) []string {
	var params []string
	// A migration edits proxy_read_maps and proxy_write_maps temporarily, so an interrupted one may have written their lines.
	if !observed.IsUnfinished() {
		params = catalog.ApprovalParams()
	}
	for _, edit := range c.Tables {
		if !slices.Contains(catalog.ApprovalParams(), edit.Target) {
			params = append(params, edit.Target)
		}
	}
	return params
}

func without(list []string, member string) []string {
	return slices.DeleteFunc(list, func(other string) bool { return other == member })
}
