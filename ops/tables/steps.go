package tables

import (
	"context"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/internal/replica"
)

// This file exports the sending side of package replica, which copies a table to another cluster, and has ApplyStep, the receiving side.

type (
	// A Step brings the replica of a table in another cluster up to date as of an index.
	Step = replica.Step

	// A Stepper produces the steps for one replica of a table. It assumes that each is applied; after a lost step, make a new Stepper.
	Stepper = replica.Stepper

	// A CopyForm says how a replica holds the temporary values of its original.
	CopyForm = replica.CopyForm
)

// The forms of a replica.
const (
	FlatCopy    = replica.FlatCopy    // as permanent ones
	LayeredCopy = replica.LayeredCopy // as temporary ones
)

// CopySignature returns a string that identifies what a table has received from another cluster, apart from temporary values.
func CopySignature(t *fsm.Table) string { return replica.CopySignature(t) }

// NewStepperFor returns the Stepper for a replica with the given CopySignature, whose last step had the index from. Its steps contain only
// keys of Node.Domains.
func (n Node) NewStepperFor(form CopyForm, name, signature string, from uint64) *Stepper {
	original := replica.Original{Node: n.Node, Table: name}
	if n.hasDomains() {
		original.Owner = func() func(key []byte) bool { return n.Owner(name) }
	}
	return replica.NewStepper(original, form, signature, from)
}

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
