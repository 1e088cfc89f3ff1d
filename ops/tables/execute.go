package tables

import (
	"context"
	"errors"
	"iter"

	"postraft/fsm"
)

// An Operation is a requested change of one or more tables. It may keep state between attempts,
// so a value must be executed only once.
type Operation interface {
	// Targets returns the tables and keys that the request names. They are known without reading
	// any table or upload. The plan may touch more.
	Targets() []Target

	// validate checks the request itself, independently of the state of the tables.
	validate() error

	// plan computes the effect of the operation on the current tables. attempt counts from 1.
	// The error fsm.ErrConflict asks for another attempt.
	plan(ctx context.Context, n Node, attempt int) (*Plan, error)
}

// A Target is a table, or one key of a table, that a request names.
type Target struct {
	Table string
	Key   []byte // nil if the request names only the table
}

// tableTargets returns one Target for each table name.
func tableTargets(names ...string) []Target {
	targets := make([]Target, len(names))
	for i, name := range names {
		targets[i] = Target{Table: name}
	}
	return targets
}

// ExecuteOptions control Node.Execute.
type ExecuteOptions struct {
	// DryRun plans and checks the operation, but does not commit it.
	DryRun bool

	// Check is called with each plan before it is committed, and refuses it by returning an
	// error. It is called again whenever a concurrent write invalidates the plan. Nil accepts
	// every plan.
	Check func(*Plan) error
}

// A Result describes what an operation has done, or would do in a dry run.
type Result struct {
	Tables []string // the tables that the plan covers

	// Index is the raft index of the change. It is 0 if nothing was committed.
	Index uint64

	// The remaining fields are set by the operations named beside them.
	Found    bool         // WriteEntry: the entry to delete existed
	Import   ImportResult // ImportTable, RestoreTable, ApplyStep
	Replaced Replaced     // ReplaceRecipient
	Reverted Event        // UndoEntry: the change that was undone
	Undone   Undone       // UndoChange

	Restored []RestoredTable // LoadSnapshot
}

// Execute carries out an operation atomically. It retries after conflicts with concurrent writers
// until ctx ends. If the check refuses the plan, the result describes the refused change.
func (n Node) Execute(ctx context.Context, op Operation, opts ExecuteOptions) (Result, error) {
	if err := op.validate(); err != nil {
		return Result{}, err
	}
	for attempt := 1; ; attempt++ {
		result, err := n.attempt(ctx, op, opts, attempt)
		if !errors.Is(err, fsm.ErrConflict) {
			return result, err
		}
	}
}

// attempt plans, checks and commits once. It returns fsm.ErrConflict if the plan is outdated.
func (n Node) attempt(ctx context.Context, op Operation, opts ExecuteOptions, attempt int) (Result, error) {
	plan, err := op.plan(ctx, n, attempt)
	if err != nil {
		return Result{}, err
	}
	for _, table := range plan.Tables {
		plan.result.Tables = append(plan.result.Tables, table.Name)
	}
	plan.result.Import.DryRun = opts.DryRun
	plan.result.Replaced.DryRun = opts.DryRun

	var refusal error
	if opts.Check != nil {
		refusal = opts.Check(plan)
	}
	if refusal == nil && !opts.DryRun {
		err := plan.commit(ctx)
		return plan.result, err
	}

	// No commit will verify what the check has read, so it must have read current tables.
	if plan.mayBeStale && len(plan.pinned) > 0 {
		return Result{}, fsm.ErrConflict
	}
	return plan.result, refusal
}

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
	rules   *newRules     // nil unless the change replaces the content of a pattern table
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
	effect := t.count()
	effect.Before = t.plan.Read(t.Name)
	return effect
}

// count returns the numbers of an Effect, without pinning the table.
func (t *TableChange) count() Effect {
	var effect Effect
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
