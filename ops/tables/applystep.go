package tables

import (
	"bytes"
	"context"
	"iter"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// ApplyStep is the Operation that applies a Step to the local copy of a table. Unless the step is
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

func (op *ApplyStep) validate() error {
	op.Options.Type = op.Step.Type
	op.Options.NoUTF8 = op.Step.NoUTF8
	op.Options.UTF8 = !op.Step.NoUTF8
	op.Options.MayBeEmpty = true
	op.Options.isCopy = true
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
		change.limits.removed = op.countLost(p.Peek(op.Table), change)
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
	temporary, err := op.Step.temporaryChanges(table, p.now)
	if err != nil {
		return err
	}

	p.Forced = op.Options.Force
	p.way = op.Options.Way
	edit := p.addEdit(op.Table, op.changes(table, temporary))
	changed := count(edit.changes)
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
		Added:     changed.added,
		Changed:   changed.changed,
		Removed:   changed.removed,
		Unchanged: max(0, entries-changed.changed-changed.removed),
		Version:   table.Version,
		Was:       table.Version,
	}
	return nil
}

// changes yields what a step that is not Whole changes in a table, ordered by key. temporary is the result of Step.temporaryChanges.
func (op *ApplyStep) changes(table *fsm.Table, temporary []fsm.Change) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		rest := temporary
		// No key is in both parts, so their difference has every key, and the value of each that is put.
		for step := range fsm.Diff(op.Step.Removed, op.Step.Put) {
			for len(rest) > 0 && bytes.Compare(rest[0].Key, step.Key) < 0 {
				if !yield(rest[0]) {
					return
				}
				rest = rest[1:]
			}
			before := table.Item(step.Key)
			after := before
			if len(rest) > 0 && bytes.Equal(rest[0].Key, step.Key) {
				after = rest[0].NewItem()
				rest = rest[1:]
			}
			if !yield(fsm.NewChange(step.Key, before, after.WithPermanent(step.New))) {
				return
			}
		}
		for _, change := range rest {
			if !yield(change) {
				return
			}
		}
	}
}

// countLost returns how many of the removed entries count toward max-removal: the permanent ones, unless they have only become
// temporary. That happens to all temporary values when a FlatCopy becomes a LayeredCopy.
func (op *ApplyStep) countLost(before *fsm.Table, change *TableChange) int {
	if dict.IsPattern(before.Type) {
		madeTemporary := op.countTemporaryRules(before.Permanent()) - op.countTemporaryRules(op.Step.Put)
		return max(0, change.limits.removed-max(0, madeTemporary))
	}
	lost := 0
	for entry := range change.changes {
		isRemoved := entry.OldItem().Permanent.Value != nil && entry.NewItem().Permanent.Value == nil
		if isRemoved && !op.Step.hasTemporaryValue(entry.Key) {
			lost++
		}
	}
	return lost
}

// countTemporaryRules returns how many rules in the lines of a pattern table are for networks with a temporary value in the step.
func (op *ApplyStep) countTemporaryRules(lines *packed.Table) int {
	rules := 0
	for rule := range pattern.NetworkRules(pattern.Text(lines.After(nil))) {
		if op.Step.hasTemporaryValue(pattern.AppendNetwork(nil, rule.Network)) {
			rules++
		}
	}
	return rules
}
