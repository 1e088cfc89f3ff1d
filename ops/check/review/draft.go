package review

import (
	"cmp"
	"iter"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/check"
	"postraft/ops/tables"
	"postraft/ops/tables/changeset"
)

// A draft presents a plan as package check needs it: all tables before and after the change, and the entries that differ.
//
// Which other tables matter is known only once mail has been traced. So a draft records the version of each table that is read, and builds
// the future content of a table only when it is asked for.
type draft struct {
	plan     *tables.Plan
	examined []*tables.TableChange // whose entries are to be traced

	changes  map[string]*tables.TableChange // all of the plan, by name
	built    map[string]*fsm.Table          // the results of after; nil for a dropped table
	versions map[string]uint64              // 0 for a table that does not exist
}

func newDraft(plan *tables.Plan, examined []*tables.TableChange) *draft {
	d := &draft{
		plan:     plan,
		examined: examined,
		changes:  map[string]*tables.TableChange{},
		built:    map[string]*fsm.Table{},
		versions: map[string]uint64{},
	}
	for _, table := range plan.Tables {
		d.changes[table.Name] = table
		d.versions[table.Name] = changeset.VersionOf(plan.Peek(table.Name))
	}
	return d
}

func (d *draft) before(name string) *fsm.Table {
	table := d.plan.Peek(name)
	d.versions[name] = changeset.VersionOf(table)
	return table
}

func (d *draft) after(name string) *fsm.Table {
	change, isChanged := d.changes[name]
	if !isChanged {
		return d.before(name)
	}
	if _, isBuilt := d.built[name]; !isBuilt {
		d.built[name] = change.After()
	}
	return d.built[name]
}

// immediateChange returns what lookups see of the plan as soon as it is committed.
func (d *draft) immediateChange() check.Change {
	change := check.Change{
		Before:  d.before,
		After:   d.after,
		Entries: map[string]iter.Seq[fsm.Change]{},
		Dropped: map[string]bool{},
	}
	for _, table := range d.examined {
		change.Entries[table.Name] = table.PeekChanges()
	}
	for _, table := range d.plan.Tables {
		if isDropped(table) {
			change.Dropped[table.Name] = true
		}
	}
	return change
}

// deferredChange returns what lookups see of the plan only when temporary values expire, such as a new target of an alias underneath a
// holiday forward. Nothing reviews an expiry, so that part has to be reviewed now.
func (d *draft) deferredChange() check.Change {
	entries := map[string]iter.Seq[fsm.Change]{}
	before := map[string]*fsm.Table{}
	after := map[string]*fsm.Table{}
	for _, table := range d.examined {
		if d.changesHiddenValues(table) {
			entries[table.Name] = table.PeekCoveredChanges()
			before[table.Name] = withoutTemporary(d.before(table.Name))
			after[table.Name] = withoutTemporary(d.after(table.Name))
		}
	}
	return check.Change{
		Before:  func(name string) *fsm.Table { return cmp.Or(before[name], d.before(name)) },
		After:   func(name string) *fsm.Table { return cmp.Or(after[name], d.after(name)) },
		Entries: entries,
	}
}

// changesHiddenValues reports whether the plan changes a permanent value of a hash table underneath a temporary one.
func (d *draft) changesHiddenValues(table *tables.TableChange) bool {
	current := d.before(table.Name)
	if table.Structural || current == nil || current.Type != dict.TypeHash {
		return false
	}
	return changeset.HasAny(table.PeekCoveredChanges())
}

func isDropped(table *tables.TableChange) bool {
	return table.Structural && !table.Creates && table.After() == nil
}

func withoutTemporary(table *fsm.Table) *fsm.Table {
	return fsm.DraftTable(table.Permanent(), table.Type, table.Settings)
}
