package tables

// A table can be a replica of a table in another cluster. That cluster sends steps, each with either the whole table or the changes since
// the previous step. This file is the receiving side, which applies one step.

import (
	"context"

	"postraft/dict"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/internal/replica"
)

// ApplyStep is the Operation that applies a Step to the local replica of a table. Unless the step is
// Whole, its cost does not depend on the number of permanent entries.
type ApplyStep struct {
	Table   string
	Options ImportOptions
	Step    Step

	whole *ImportTable // imports a Whole step; nil for other steps
}

// Targets implements Operation.
func (op *ApplyStep) Targets() []Target {
	return tableTargets(op.Table)
}

func (op *ApplyStep) request() Request {
	return Request{Privilege: OperatesCluster, preconditions: op.Options.preconditions(op.Table)}
}

func (op *ApplyStep) validate() error {
	op.Options.Type = op.Step.Type
	op.Options.NoUTF8 = op.Step.NoUTF8
	op.Options.UTF8 = !op.Step.NoUTF8
	op.Options.MayBeEmpty = true
	op.Options.isReplica = true
	if !op.Step.Whole {
		return nil
	}
	op.whole = &ImportTable{Table: op.Table, Options: op.Options, Entries: op.Step.Put.All(), step: &op.Step}
	return op.whole.validate()
}

func (op *ApplyStep) load(ctx context.Context, n Node) error {
	if op.whole == nil {
		return nil
	}
	return op.whole.load(ctx, n)
}

func (op *ApplyStep) plan(p *Plan) error {
	var err error
	if op.whole != nil {
		err = op.whole.plan(p)
	} else {
		err = op.planDifference(p)
	}
	if err != nil {
		return err
	}

	change := p.Tables[0]
	if change.hasImportLimits() && change.limits.removed > 0 {
		change.limits.removed = replica.CountLost(op.Step, p.Peek(op.Table), change.changes, change.limits.removed)
		p.result.Lost = change.limits.removed
	}
	return nil
}

// planDifference plans a step that is not Whole.
func (op *ApplyStep) planDifference(p *Plan) error {
	table := p.Peek(op.Table)
	if table == nil || table.Type != op.Step.Type || dict.IsPattern(table.Type) && !op.Step.IsEmpty() {
		return changedError(op.Table)
	}
	temporary, err := replica.TemporaryChanges(op.Step, table, p.now)
	if err != nil {
		return err
	}

	p.Forced = op.Options.Force
	p.way = op.Options.Way
	edit := p.addEdit(op.Table, replica.Changes(op.Step, table, temporary))
	changed := changeset.Count(edit.changes)
	if !op.Step.IsEmpty() {
		// The version is much cheaper to verify than the permanent values, but local temporary values could keep changing it.
		if p.attempt == afterConflict {
			p.dependOnPermanent(op.Table)
		} else {
			p.Read(op.Table)
		}
		edit.limits = newImportLimits(op.Options, table, nil, changed)
	}

	entries := table.Len()
	if table.Type == dict.TypeCIDR {
		entries += table.TemporaryLen()
	}
	p.result.Import = ImportResult{
		Table:     op.Table,
		Added:     changed.Added,
		Changed:   changed.Changed,
		Removed:   changed.Removed,
		Unchanged: max(0, entries-changed.Changed-changed.Removed),
		Version:   table.Version,
		Was:       table.Version,
	}
	return nil
}
