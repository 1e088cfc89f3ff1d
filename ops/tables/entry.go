package tables

import (
	"context"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// WriteEntry is the Operation that writes or deletes one entry of a hash table, or one network of a cidr table.
type WriteEntry struct {
	Table string
	Key   []byte // already folded
	Value []byte // nil deletes the entry
	Details

	// Accept is called with the current value, or with nil if there is no entry. If it returns
	// false, the operation fails with ErrChanged. Nil makes the write unconditional.
	Accept func(current []byte) bool

	// If is a further precondition, which can also concern the note and the expiry.
	If fsm.Condition

	// AllowEmpty permits an empty key or value, which only Postfix itself has a use for.
	AllowEmpty bool

	way fsm.Way // zero means fsm.WayCommand
}

// Targets implements Operation.
func (op *WriteEntry) Targets() []Target {
	return []Target{{Table: op.Table, Key: append([]byte{}, op.Key...)}}
}

func (op *WriteEntry) validate() error {
	if err := dict.CheckEntry(op.Key, op.Value); err != nil {
		return err
	}
	if err := op.check(op.Key, op.Value); err != nil {
		return err
	}
	if op.Value == nil || op.AllowEmpty {
		return nil
	}
	return dict.CheckUseful(op.Key, op.Value)
}

func (op *WriteEntry) plan(ctx context.Context, n Node, attempt int) (*Plan, error) {
	if op.way == fsm.WayUnknown {
		op.way = fsm.WayCommand
	}
	// An unconditional write normally costs a single log entry, without a barrier.
	needsBarrier := op.isConditional() || op.OnlyTemporary || attempt > 1 || n.TypeOf(op.Table, "") == dict.TypeCIDR
	if needsBarrier {
		if err := n.Barrier(ctx); err != nil {
			return nil, err
		}
	}

	plan := newPlan(n.FSM().State())
	plan.mayBeStale = !needsBarrier
	table, exists := plan.state.Table(op.Table)
	switch {
	case !needsBarrier && (!exists || table.Type == dict.TypeCIDR):
		// The table may just have been created, and its type decides how it is written.
		return nil, fsm.ErrConflict
	case !exists:
		return nil, noTableError(op.Table)
	case table.Type == dict.TypeCIDR:
		return op.planNetwork(n, plan, table)
	case dict.IsPattern(table.Type):
		return nil, readOnlyError(op.Table)
	}

	current := table.Item(op.Key)
	next, err := op.nextItem(plan, current)
	if err != nil {
		return nil, err
	}
	change := fsm.NewChange(op.Key, current, next)
	switch {
	case op.IsZero() && !op.isConditional():
		plan.addTable(op.Table, slices.Values([]fsm.Change{change}))
		plan.commit = func(ctx context.Context) error { return op.commit(ctx, n, plan) }
	case op.OnlyTemporary && !current.IsTemporary():
		plan.addTable(op.Table, noChanges)
	case change.Items != nil:
		n.planEdits(plan, []Edit{exactEdit(op.Table, change)})
	case plan.mayBeStale:
		// A current table might have a note to remove, and the commit below would not.
		return nil, fsm.ErrConflict
	default:
		plan.addTable(op.Table, slices.Values([]fsm.Change{change}))
		plan.commit = func(ctx context.Context) error { return op.commitIfVersion(ctx, n, plan, table) }
	}
	return plan, nil
}

func (op *WriteEntry) isConditional() bool {
	return op.Accept != nil || op.If != ""
}

// nextItem applies the precondition to the current item, and returns the item after the write. It sets Result.Found.
func (op *WriteEntry) nextItem(plan *Plan, current dict.Item) (dict.Item, error) {
	value := current.Current().Value
	if op.Accept != nil && !op.Accept(value) || !op.If.Holds(current) {
		return dict.Item{}, fmt.Errorf("table %s: %w", op.Table, ErrChanged)
	}
	plan.result.Found = value != nil && (current.IsTemporary() || !op.OnlyTemporary)
	return op.apply(current, op.Value), nil
}

// commit writes the entry whatever its current value is.
func (op *WriteEntry) commit(ctx context.Context, n Node, plan *Plan) error {
	write := fsm.Op{
		Kind:  fsm.OpUpdate,
		Way:   op.way,
		Table: op.Table,
		Key:   op.Key,
		Value: op.Value,
	}
	if op.Value == nil {
		write.Kind = fsm.OpDelete
	}
	result, err := n.writeOne(ctx, write, plan.pinned)
	if err != nil {
		return err
	}
	status, err := result.OpStatus(op.Table)
	if err != nil {
		return err
	}
	plan.result.Index = result.Index
	plan.result.Found = status == fsm.OpDone
	return nil
}

// commitIfVersion writes the entry if the table still has the version that Accept has seen.
func (op *WriteEntry) commitIfVersion(ctx context.Context, n Node, plan *Plan, table *fsm.Table) error {
	entry, err := packed.Build(func(yield func(key, value []byte) bool) {
		yield(op.Key, op.Value)
	})
	if err != nil {
		return err
	}
	loads := differenceLoads(op.Table, table.Type, entry, nil)
	if op.Value == nil {
		loads = differenceLoads(op.Table, table.Type, &packed.Table{}, entry)
	}

	change := stagedChange{loads: loads, way: op.way, pinned: plan.pinned}
	result, err := n.commitStage(ctx, change, fsm.StageCommit{IfVersion: table.Version})
	if err != nil {
		return err
	}
	plan.result.Index = result.Index
	return nil
}

// writeOne replicates a single update or deletion.
func (n Node) writeOne(ctx context.Context, write fsm.Op, pinned map[string]uint64) (fsm.Result, error) {
	var result fsm.Result
	var err error
	if n.Token == "" && len(pinned) == 0 {
		// Write merges the writes of concurrent callers into one command. That command can
		// carry neither their tokens nor their conditions.
		result, err = n.Write(ctx, write)
	} else {
		result, err = n.applyPinned(ctx, fsm.WayUnknown, pinned, &fsm.Write{Ops: []fsm.Op{write}})
	}
	if err != nil {
		return result, fmt.Errorf("write to table %s: %w", write.Table, err)
	}
	return result, nil
}

// Details are the parts of a write besides its key and value. The zero value makes an ordinary write, which ends a temporary value
// and keeps the note.
type Details struct {
	// Note replaces the note of the written value. Nil keeps it, and "" removes it.
	Note *string

	// Expires, unless zero, makes the value temporary. The permanent value stays underneath, and returns at that time.
	Expires time.Time

	// DropPermanent makes a write with Expires delete the permanent value, so that the entry itself ends at that time.
	DropPermanent bool

	// OnlyTemporary makes a deletion end the temporary value early, and keep the permanent one.
	OnlyTemporary bool
}

// IsZero reports whether the write is an ordinary one.
func (d Details) IsZero() bool {
	return d.Note == nil && d.Expires.IsZero() && !d.OnlyTemporary
}

// check validates the details of a write. value is nil for a deletion.
func (d Details) check(key, value []byte) error {
	switch {
	case value == nil && (d.Note != nil || !d.Expires.IsZero()):
		return fmt.Errorf("%w: a deletion takes neither a note nor an expiry", dict.ErrBadSource)
	case value != nil && d.OnlyTemporary:
		return fmt.Errorf("%w: only a deletion can be limited to the temporary value", dict.ErrBadSource)
	}
	annotation := dict.Annotation{Key: key}
	if d.Note != nil {
		annotation.Note = *d.Note
	}
	if !d.Expires.IsZero() {
		annotation.Value = value
		annotation.Expires = d.Expires
	}
	return annotation.Check()
}

// apply returns an item after the write. value is nil for a deletion.
func (d Details) apply(item dict.Item, value []byte) dict.Item {
	switch {
	case d.OnlyTemporary:
		return item.WithoutTemporary()
	case d.Expires.IsZero():
		item = item.Put(value)
	default:
		item = item.PutTemporary(value, d.Expires.Truncate(time.Second))
		if d.DropPermanent {
			item = item.WithPermanent(nil)
		}
	}
	if d.Note != nil {
		item = item.WithNote(*d.Note)
	}
	return item
}

// AlterTable is the Operation that applies a command of the state machine as it is: fsm.Create,
// fsm.Set, fsm.Rename or fsm.Drop.
type AlterTable struct {
	Command fsm.Body
}

// Targets implements Operation.
func (op *AlterTable) Targets() []Target {
	switch command := op.Command.(type) {
	case *fsm.Create:
		return tableTargets(command.Table)
	case *fsm.Set:
		return tableTargets(command.Table)
	case *fsm.Rename:
		return tableTargets(command.Table, command.To)
	case *fsm.Drop:
		return tableTargets(command.Table)
	}
	return nil
}

func (op *AlterTable) validate() error {
	// Any other command could write entries that no plan describes.
	if len(op.Targets()) == 0 {
		return fmt.Errorf("%w: %T does not create, configure, rename or drop a table", dict.ErrBadSource, op.Command)
	}
	// Every node stops at a command that it cannot decode, such as a table of an unknown type.
	if err := fsm.CheckCommand(fsm.EncodeCommand(&fsm.Command{Body: op.Command})); err != nil {
		return fmt.Errorf("%w: %w", dict.ErrBadSource, err)
	}
	return nil
}

func (op *AlterTable) plan(ctx context.Context, n Node, attempt int) (*Plan, error) {
	if attempt > 1 {
		if err := n.Barrier(ctx); err != nil {
			return nil, err
		}
	}
	plan := newPlan(n.FSM().State())
	plan.mayBeStale = attempt == 1

	switch command := op.Command.(type) {
	case *fsm.Create:
		next := plan.Peek(command.Table)
		if next == nil {
			next = fsm.DraftTable(&packed.Table{}, string(command.Type), command.Settings)
		}
		plan.addWholeTable(command.Table, next)
	case *fsm.Set:
		plan.addWholeTable(command.Table, plan.Peek(command.Table))
	case *fsm.Rename:
		plan.addWholeTable(command.Table, nil)
		plan.addWholeTable(command.To, plan.Peek(command.Table))
	case *fsm.Drop:
		plan.addWholeTable(command.Table, nil)
	}

	plan.commit = func(ctx context.Context) error {
		result, err := n.applyPinned(ctx, fsm.WayCommand, plan.pinned, op.Command)
		plan.result.Index = result.Index
		return err
	}
	return plan, nil
}

// addWholeTable adds a structural change that replaces a table with next. Nil stands for no table.
func (p *Plan) addWholeTable(name string, next *fsm.Table) *TableChange {
	current, exists := p.state.Table(name)
	table := p.addTable(name, fsm.DiffItems(current, next))
	table.draft = func() *fsm.Table { return next }
	table.Creates = !exists
	table.Structural = true
	return table
}
