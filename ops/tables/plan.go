package tables

import (
	"context"
	"iter"

	"postraft/fsm"
)

// A Plan is the effect that an operation will have if it is committed.
//
// A check that needs the current content of a table must get it from Read, TableChange.Changes or
// TableChange.Inspect. These pin the table: the plan is then committed only if the table has not
// changed in the meantime. Pinning serializes the writers of a table, so a check should pin only
// if it must.
type Plan struct {
	// Tables lists the tables that the operation writes to.
	Tables []*TableChange

	// Forced is true if the request asks to override the safety limits, or restores content that
	// was accepted before.
	Forced bool

	state      *fsm.State        // the tables that the plan is based on
	mayBeStale bool              // state was read without a barrier
	pinned     map[string]uint64 // versions that the check relies on, by table name
	result     Result            // completed by commit

	// commit replicates the change. It returns fsm.ErrConflict if the plan is outdated.
	commit func(ctx context.Context) error
}

func newPlan(state *fsm.State) *Plan {
	return &Plan{
		state:  state,
		pinned: map[string]uint64{},
		commit: func(context.Context) error { return nil },
	}
}

// Read returns any table as it is before the change, or nil if it does not exist. It pins the table.
func (p *Plan) Read(name string) *fsm.Table {
	table, _ := p.state.Table(name)
	p.pinned[name] = versionOf(table)
	return table
}

// addTable adds a table to the plan. changes must be safe to iterate more than once.
func (p *Plan) addTable(name string, changes iter.Seq[fsm.Change]) *TableChange {
	table := &TableChange{
		Name:    name,
		plan:    p,
		changes: changes,
	}
	p.Tables = append(p.Tables, table)
	return table
}

// A TableChange is the part of a Plan that concerns one table.
type TableChange struct {
	Name string

	// Creates is true if the table does not exist yet.
	Creates bool

	// Structural is true if the change concerns the table as a whole: its existence, name, type,
	// settings or key folding, or the rules of a pattern table.
	Structural bool

	plan    *Plan
	changes iter.Seq[fsm.Change]
	limits  *importLimits // nil unless the change is subject to the limits of an import
}

// Writes yields each key that the change writes, with its new value. The value is nil for a
// deletion. The slices are valid only until the next iteration. Writes does not pin the table.
func (t *TableChange) Writes() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for change := range t.changes {
			if !yield(change.Key, change.New) {
				return
			}
		}
	}
}

// Changes yields each key that the change writes, with its old and new value. It pins the table.
func (t *TableChange) Changes() iter.Seq[fsm.Change] {
	t.plan.Read(t.Name)
	return t.changes
}

// An Effect compares a table before and after a change.
type Effect struct {
	Before *fsm.Table // nil if the table does not exist

	Added   int
	Changed int
	Removed int
}

// EntriesBefore returns the number of entries before the change.
func (e Effect) EntriesBefore() int {
	if e.Before == nil {
		return 0
	}
	return e.Before.Len()
}

// Inspect returns the effect of the change on the current content of the table. It pins the table.
func (t *TableChange) Inspect() Effect {
	effect := Effect{Before: t.plan.Read(t.Name)}
	for change := range t.changes {
		switch {
		case sameValue(change.Old, change.New):
			// The write repeats the current value, or deletes a key that does not exist.
		case change.Old == nil:
			effect.Added++
		case change.New == nil:
			effect.Removed++
		default:
			effect.Changed++
		}
	}
	return effect
}

// noChanges is the empty sequence of changes.
func noChanges(func(fsm.Change) bool) {}
