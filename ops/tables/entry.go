package tables

import (
	"context"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// WriteEntry is the Operation that writes or deletes one entry.
type WriteEntry struct {
	Table string
	Key   []byte // already folded
	Value []byte // nil deletes the entry

	// Accept is called with the current value, or with nil if there is no entry. If it returns
	// false, the operation fails with ErrChanged. Nil makes the write unconditional.
	Accept func(current []byte) bool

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
	needsBarrier := op.Accept != nil || attempt > 1
	if needsBarrier {
		if err := n.Barrier(ctx); err != nil {
			return nil, err
		}
	}

	plan := newPlan(n.FSM().State())
	plan.mayBeStale = !needsBarrier
	table, exists := plan.state.Table(op.Table)
	if exists && dict.IsPattern(table.Type) {
		return nil, readOnlyError(op.Table)
	}
	current := valueIn(table, op.Key)
	plan.result.Found = current != nil
	plan.addTable(op.Table, slices.Values([]fsm.Change{{Key: op.Key, Old: current, New: op.Value}}))

	if op.Accept == nil {
		plan.commit = func(ctx context.Context) error { return op.commit(ctx, n, plan) }
		return plan, nil
	}
	if !exists {
		return nil, noTableError(op.Table)
	}
	if !op.Accept(current) {
		return nil, fmt.Errorf("table %s: %w", op.Table, ErrChanged)
	}
	plan.commit = func(ctx context.Context) error { return op.commitIfVersion(ctx, n, plan, table) }
	return plan, nil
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
		current, _ := plan.state.Table(command.Table)
		plan.addWholeTable(command.Table, entriesOf(current))
	case *fsm.Set:
		current, _ := plan.state.Table(command.Table)
		plan.addWholeTable(command.Table, entriesOf(current))
	case *fsm.Rename:
		current, _ := plan.state.Table(command.Table)
		plan.addWholeTable(command.Table, nil)
		plan.addWholeTable(command.To, entriesOf(current))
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

// addWholeTable adds a structural change after which a table has the entries next. Nil stands for
// no entries.
func (p *Plan) addWholeTable(name string, next *packed.Table) *TableChange {
	current, exists := p.state.Table(name)
	table := p.addTable(name, fsm.Diff(entriesOf(current), next))
	table.Creates = !exists
	table.Structural = true
	return table
}
