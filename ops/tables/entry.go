package tables

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// WriteEntry is the Operation that writes or deletes one entry of a hash table, or one network of a cidr table.
type WriteEntry struct {
	Table string
	Key   []byte // already folded
	Value []byte // nil deletes the entry
	Details
}

// Targets implements Operation.
func (op *WriteEntry) Targets() []Target {
	return []Target{{Table: op.Table, Key: append([]byte{}, op.Key...)}}
}

func (op *WriteEntry) request() Request {
	return Request{isSmall: true}
}

func (op *WriteEntry) validate() error {
	if err := dict.CheckEntry(op.Key, op.Value); err != nil {
		return err
	}
	if err := op.check(op.Key, op.Value); err != nil {
		return err
	}
	if op.Value == nil {
		return nil
	}
	return dict.CheckUseful(op.Key, op.Value)
}

func (op *WriteEntry) plan(p *Plan) error {
	table := p.Peek(op.Table)
	switch {
	case table == nil:
		return noTableError(op.Table)
	case table.Type == dict.TypeCIDR:
		return op.planNetwork(p, table)
	case dict.IsPattern(table.Type):
		return readOnlyError(op.Table)
	}

	before := table.Item(op.Key)
	p.result.Found = op.finds(before)
	change := fsm.NewChange(op.Key, before, op.apply(before, op.Value))
	p.result.Tag = fsm.TagOf(change.NewItem())
	edit := p.addEdit(op.Table, slices.Values([]fsm.Change{change}))
	edit.payload.IsBlind = op.IsZero()
	return nil
}

// finds reports whether an item has the value that a deletion asks for.
func (op *WriteEntry) finds(item dict.Item) bool {
	if op.OnlyTemporary {
		return item.IsTemporary()
	}
	return item.Current().Value != nil
}
