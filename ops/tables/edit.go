package tables

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// MaxEdits limits the entries of one atomic change, because all other writes wait while the state
// machine applies it.
const MaxEdits = 100_000

var errTooManyEdits = fmt.Errorf("%w: at most %d entries can change atomically; import the tables instead",
	dict.ErrBadSource, MaxEdits)

// An Edit is the change of one entry.
type Edit struct {
	Table string
	Key   []byte // already folded
	Value []byte // nil deletes the entry, if there is one
	If    fsm.Condition
	Details
}

// EditEntries is the Operation that changes entries of several hash tables atomically. If the
// condition of an edit does not hold, it fails with an ErrChanged that names the entry.
type EditEntries struct {
	Edits []Edit
}

// Targets implements Operation. It returns one Target for each edit, in the same order.
func (op *EditEntries) Targets() []Target {
	targets := make([]Target, len(op.Edits))
	for i, edit := range op.Edits {
		targets[i] = Target{Table: edit.Table, Key: append([]byte{}, edit.Key...)}
	}
	return targets
}

func (op *EditEntries) request() Request {
	request := Request{SparesTokens: true, ListsChanges: true, isSmall: true}
	for _, edit := range op.Edits {
		if edit.If != "" {
			request.preconditions = append(request.preconditions, IfEntry(edit.Table, edit.Key, edit.If.Holds))
		}
	}
	return request
}

func (op *EditEntries) validate() error {
	if len(op.Edits) > MaxEdits {
		return errTooManyEdits
	}
	for _, edit := range op.Edits {
		err := dict.CheckTableName(edit.Table)
		if err == nil {
			err = dict.CheckEntry(edit.Key, edit.Value)
		}
		if err == nil {
			err = edit.check(edit.Key, edit.Value)
		}
		if err != nil {
			return fmt.Errorf("table %s, key %.200q: %w", edit.Table, edit.Key, err)
		}
	}
	for _, edits := range groupEdits(op.Edits) {
		for i := 1; i < len(edits); i++ {
			if bytes.Equal(edits[i-1].Key, edits[i].Key) {
				return fmt.Errorf("table %s, key %q: %w: a batch can change an entry only once",
					edits[i].Table, edits[i].Key, dict.ErrBadSource)
			}
		}
	}
	return nil
}

func (op *EditEntries) plan(p *Plan) error {
	for _, edits := range groupEdits(op.Edits) {
		name := edits[0].Table
		table := p.Peek(name)
		if table == nil {
			return noTableError(name)
		}
		if dict.IsPattern(table.Type) {
			return invalidf("table %s holds rules, which only an import changes", name)
		}

		changes := make([]fsm.Change, len(edits))
		for i, edit := range edits {
			before := table.Item(edit.Key)
			changes[i] = fsm.NewChange(edit.Key, before, edit.apply(before, edit.Value))
			if changes[i].IsEmpty() {
				p.dependOnKey(name, edit.Key) // The key must still need no write when the others get theirs.
			}
		}
		p.addEdit(name, slices.Values(changes))
	}
	return nil
}

// groupEdits returns the edits of each table, ordered by table and key.
func groupEdits(edits []Edit) [][]Edit {
	byTable := map[string][]Edit{}
	for _, edit := range edits {
		byTable[edit.Table] = append(byTable[edit.Table], edit)
	}
	var groups [][]Edit
	for _, table := range slices.Sorted(maps.Keys(byTable)) {
		group := byTable[table]
		slices.SortFunc(group, func(a, b Edit) int { return bytes.Compare(a.Key, b.Key) })
		groups = append(groups, group)
	}
	return groups
}
