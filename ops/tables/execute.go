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

	// Overwritable lists those of the tables whose change an import would revert.
	Overwritable []string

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
		if !table.KeepsPermanentValues() {
			plan.result.Overwritable = append(plan.result.Overwritable, table.Name)
		}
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

// Peek is like Read, but does not pin the table. It suits a check that only informs.
func (p *Plan) Peek(name string) *fsm.Table {
	table, _ := p.state.Table(name)
	return table
}

// Imported returns the number of entries in an import, including those that do not change. It is 0 for other operations.
func (p *Plan) Imported() int {
	return p.result.Import.Imported()
}

// MayBeStale reports whether the plan's tables may lack acknowledged changes. A check that needs current tables can
// return fsm.ErrConflict, and is then called with a plan that has them.
func (p *Plan) MayBeStale() bool {
	return p.mayBeStale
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

	// draft returns the result of After. It is nil if the result follows from applying the changes one by one.
	draft func() *fsm.Table
}

// After returns the table as it will be after the change, or nil if it will not exist. It does not pin the table. The
// caller must not use the result once the check has returned, because a commit consumes imported entries.
func (t *TableChange) After() *fsm.Table {
	if t.draft != nil {
		return t.draft()
	}
	before := t.plan.Peek(t.Name)
	if before == nil || hasExpressions(before.Type) {
		return before // The state machine refuses to edit the entries of such a table.
	}
	editor := before.EditItems()
	for change := range t.changes {
		editor.Set(change.Key, change.NewItem())
	}
	return editor.Table()
}

// PeekChanges is like Changes, but does not pin the table, and omits the writes that change no answer to a lookup.
func (t *TableChange) PeekChanges() iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		for change := range t.changes {
			if !sameValue(change.Old, change.New) && !yield(change) {
				return
			}
		}
	}
}

// PeekCoveredChanges yields the changes of permanent values that a temporary value will cover. It does not pin the table.
func (t *TableChange) PeekCoveredChanges() iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		for change := range t.changes {
			covered := fsm.Change{Key: change.Key, Old: change.OldItem().Permanent.Value, New: change.NewItem().Permanent.Value}
			if change.NewItem().IsTemporary() && !covered.IsEmpty() && !yield(covered) {
				return
			}
		}
	}
}

// Writes yields each key that the change writes, with its new value. The value is nil for a deletion. A key occurs twice if both
// its permanent and its temporary value are written. The slices are valid only until the next iteration. Writes does not pin the
// table.
func (t *TableChange) Writes() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for change := range fsm.ByLayer(t.changes) {
			if !yield(change.Key, change.New) {
				return
			}
		}
	}
}

// KeepsPermanentValues reports whether the change concerns only notes and temporary values, which an import leaves in place. It
// does not pin the table, because such a change is conditional on the items that it replaces.
func (t *TableChange) KeepsPermanentValues() bool {
	if t.Structural || t.limits != nil {
		return false
	}
	for change := range t.changes {
		if change.Items == nil || !sameValue(change.Items.Old.Permanent.Value, change.Items.New.Permanent.Value) {
			return false
		}
	}
	return true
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
	for change := range fsm.ByLayer(t.changes) {
		switch {
		case change.IsEmpty():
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
