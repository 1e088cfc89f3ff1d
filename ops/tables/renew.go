package tables

import (
	"context"
	"slices"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// renewBatch is the number of entries that are rewritten in one log entry. Postfix's writes wait
// while a batch is applied, and those to a cache have a short deadline.
const renewBatch = 1024

// renew rewrites the imported entries that a table with expire-after already had, so that they expire as late as the new ones. It
// never changes a value, even if somebody else writes to the table meanwhile.
func (n Node) renew(ctx context.Context, name string, way fsm.Way, imported *packed.Table) error {
	op := &renewEntries{table: name, way: way}
	flush := func() error {
		_, err := n.Execute(ctx, op, ExecuteOptions{})
		op.entries = op.entries[:0]
		return err
	}

	table, _ := n.FSM().State().Table(name)
	for key, value := range imported.All() {
		if table != nil && table.Aged(key) {
			op.entries = append(op.entries, fsm.Change{Key: key, New: value})
		}
		if len(op.entries) == renewBatch {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	if len(op.entries) == 0 {
		return nil
	}
	return flush()
}

// renewEntries is the Operation that writes those of some entries again that have aged, and still have their imported value.
type renewEntries struct {
	table   string
	way     fsm.Way
	entries []fsm.Change // ascending by key; New is the imported value
}

// Targets implements Operation.
func (op *renewEntries) Targets() []Target {
	return tableTargets(op.table)
}

func (op *renewEntries) request() Request {
	return Request{}
}

func (op *renewEntries) validate() error {
	return nil
}

func (op *renewEntries) plan(p *Plan) error {
	table := p.Peek(op.table)
	if table == nil {
		return nil
	}
	var rewrites []fsm.Change
	for _, entry := range op.entries {
		item := table.Item(entry.Key)
		if changeset.SameValue(item.Permanent.Value, entry.New) && table.Aged(entry.Key) {
			rewrites = append(rewrites, fsm.NewChange(entry.Key, item, item))
		}
	}
	p.way = op.way
	p.addEdit(op.table, slices.Values(rewrites))
	if p.attempt != afterConflict {
		p.dependOnPermanent(op.table)
	}
	return nil
}
