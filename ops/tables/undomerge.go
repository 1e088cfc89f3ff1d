package tables

// This file undoes a snapshot restore on a site that has kept changing, which is what UndoChange.KeepModified asks for.
//
// A restore covers all tables, so some have usually changed again before it is undone: jails keep banning, and colleagues begin to repair
// the damage. No such change may block the undo, and none may be lost. So each key keeps its later change if it has one, and otherwise
// returns to its state before the restore:
//
//	key     before the restore   after it   now     after the undo
//	info    ann                  bob        bob     ann
//	sales   bob                  -          carol   carol
//	jobs    -                    -          eve     eve
//
// A tablePart is what the restore has done to one table. Its fields before, after and current are the first three of these columns.
//
// Some tables cannot be merged by key, such as a regexp table whose rules were edited, or a table that was dropped since. The undo leaves
// those as they are, and lists them in Undone.KeptTables.

import (
	"errors"
	"maps"
	"slices"

	"postraft/fsm"
	"postraft/ops/tables/internal/changeset"
)

// planMerge adds the undo of the parts of a restore to the plan. It succeeds even if nothing is left to undo, because the operator runs
// further commands after this one.
func (op *UndoChange) planMerge(p *Plan, parts []tablePart) error {
	undone := &p.result.Undone
	var undos []tableUndo
	for _, part := range parts {
		if p.wasRevertedByHand(part) {
			continue
		}
		undo, outcome, err := op.prepareMerge(p, part)
		switch {
		case errors.Is(err, ErrChanged):
			if err := op.Guard.Key(part.name, nil); err != nil {
				return err
			}
			undone.KeptTables = append(undone.KeptTables, part.asKeptTable())
		case err != nil:
			return err
		case undo.changesNothing():
			undone.add(Undone{Kept: outcome.Kept, KeptSample: outcome.KeptSample})
		default:
			undos = append(undos, undo)
			undone.add(outcome)
		}
	}
	p.way = fsm.WayUndo
	return op.planUndos(p, undos, undone.Entries)
}

// wasRevertedByHand reports whether somebody has dropped a table that the restore has created, or has brought back a table that it has
// dropped. Whatever has happened to the table after that is a later change, so the undo has nothing to do.
func (p *Plan) wasRevertedByHand(part tablePart) bool {
	if part.kind == createdTable {
		return part.current == nil
	}
	if part.kind != droppedTable || part.current == nil {
		return false
	}
	laterChanges := p.changesSince(part)
	if len(laterChanges) == 0 {
		return false
	}
	recreated, isKnown := p.node.FSM().History().At(p.state, part.name, laterChanges[0].Index)
	return isKnown && hasSameContent(withoutExpired(part.before, laterChanges[0].Time), recreated)
}

// prepareMerge is prepareUndo for a table that may have changed in any way. It returns ErrChanged if the table cannot be merged.
func (op *UndoChange) prepareMerge(p *Plan, part tablePart) (tableUndo, Undone, error) {
	part, err := part.asChangeOfEntries()
	if err != nil {
		return tableUndo{}, Undone{}, err
	}
	part, reedited := p.withoutReeditedKeys(part)
	undo, outcome, err := op.prepareUndo(p, part)
	if err != nil {
		return tableUndo{}, Undone{}, err
	}
	for _, key := range reedited {
		if err := op.Guard.Key(part.name, []byte(key)); err != nil {
			return tableUndo{}, Undone{}, err
		}
		outcome.keep(Target{Table: part.name, Key: []byte(key)})
	}
	return undo, outcome, nil
}

// asChangeOfEntries lets an empty table stand for the missing one, if the restore has created or dropped a table that has changed since.
// The undo then adds and deletes entries, whereas dropping or replacing the table would lose those changes. The error is ErrChanged if the
// table no longer has the kind of keys that the restore has left.
func (part tablePart) asChangeOfEntries() (tablePart, error) {
	if part.kind == droppedTable && part.current == nil {
		return part, nil
	}
	if part.kind == droppedTable {
		part.after = emptyLike(part.before)
		part.kind = kindOfReplacement(part.before, part.after)
	}
	if !hasSameKindOfKeys(part.after, part.current) {
		return tablePart{}, changedError(part.name)
	}
	if part.kind != createdTable {
		return part, nil
	}

	if changeset.HasAny(changeset.Filter(changeset.Between(part.after, part.current), writesValue)) {
		part.before = emptyLike(part.after)
		part.kind = kindOfReplacement(part.before, part.after)
	} else {
		// At most deletions have followed, and dropping the table keeps those. An empty table would bounce mail that a missing one defers.
		part.after = part.current
	}
	return part, nil
}

// writesValue reports whether a change does more than delete an entry or end its temporary value.
func writesValue(change fsm.Change) bool {
	return change.New != nil && !change.NewItem().Equal(change.OldItem().WithoutTemporary())
}

// withoutReeditedKeys takes those keys out of the undo of a hash table that people have edited back to what the restore has left. For
// example, the restore deletes an alias, and a colleague adds it again, but then deletes it because its owner has left. The three versions
// of the table do not show that change, but the history does.
func (p *Plan) withoutReeditedKeys(part tablePart) (reduced tablePart, keys []string) {
	if part.kind != replacedEntries {
		return part, nil
	}
	editor := part.before.EditItems()
	edited := editedValues(p.changesSince(part))
	for _, key := range slices.Sorted(maps.Keys(edited)) {
		wanted := part.before.Item([]byte(key))
		restored := part.after.Item([]byte(key)).Permanent
		current := part.current.Item([]byte(key)).Permanent
		wasEditedBack := changeset.SameValue(edited[key], restored.Value) && changeset.SameValue(current.Value, restored.Value)
		if wasEditedBack && !changeset.SameValue(wanted.Permanent.Value, restored.Value) {
			wanted.Permanent = restored
			editor.Set([]byte(key), wanted)
			keys = append(keys, key)
		}
	}
	if len(keys) > 0 {
		part.before = editor.Table()
	}
	return part, keys
}

// editedValues returns the permanent value of each key whose last change in some records was a put or a delete. The value of a deleted key
// is nil. An edit that was undone does not count.
func editedValues(records []fsm.Record) map[string][]byte {
	values := map[string][]byte{}
	for _, record := range records {
		switch {
		case record.Whole || !changesPermanentValue(record.Change):
		case record.Way == fsm.WayCommand:
			values[string(record.Key)] = record.NewItem().Permanent.Value
		default:
			delete(values, string(record.Key))
		}
	}
	return values
}

// changesNothing reports whether the later changes of a table have left nothing to undo in it.
func (undo tableUndo) changesNothing() bool {
	switch undo.kind {
	case replacedEntries:
		return undo.entries == 0
	case replacedRules:
		return hasSameContent(undo.current, undo.reverted)
	default:
		return false
	}
}

// asKeptTable describes a table that the undo leaves as it is.
func (part tablePart) asKeptTable() KeptTable {
	return KeptTable{
		Table:        part.name,
		Existed:      part.before != nil,
		HasOtherType: part.before != nil && part.current != nil && part.before.Type != part.current.Type,
	}
}
