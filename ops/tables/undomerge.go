package tables

// This file undoes a restore on a site that has kept changing: "postraft undo --keep-modified". The restore may be that of a snapshot or of
// one table's earlier version. An undo counts as a restore too.
//
// A restore covers many keys, so some have usually changed again before it is undone: fail2ban keeps banning, and colleagues begin to
// repair the damage. Invariant: a later change neither blocks the undo nor is lost. A key keeps its later change if it has one, and
// otherwise returns to its state before the restore:
//
//	key     before the restore   after the restore   current   after the undo
//	info    ann                  bob                 bob       ann
//	sales   bob                  -                   carol     carol
//	jobs    -                    -                   eve       eve
//
// A "part" (tablePart) is what the restore has done to one table. Its fields before, after and current are the first three versions above.
// The steps for each part are:
//
//  1. Skip the table if somebody has already reverted it by hand (wasRevertedByHand).
//  2. Choose the versions for a three-way merge (chooseMerge). If the table cannot be merged by key, such as a regexp table whose rules
//     were edited, leave it as it is and list it in Undone.KeptTables.
//  3. Exempt the keys whose later change only the history shows (keepReeditedKeys).
//  4. Merge, as for any other undo (prepareUndo).

import (
	"errors"
	"maps"
	"slices"

	"postraft/fsm"
	"postraft/ops/internal/changeset"
)

// A tableMerge has the inputs of the three-way merge that undoes the restore of one table. A key that still has its value from base gets
// its value from target. Any other key has changed since the restore, and keeps its current value.
type tableMerge struct {
	base   *fsm.Table // usually the table after the restore; nil if the undo creates the table
	target *fsm.Table // usually the table before the restore; nil if the undo drops the table
	kind   partKind   // of the change from target to base
}

// planMerge adds the undo of a restore to the plan. It succeeds even if nothing is left to undo, because the printed undo of a restore
// may have additional commands, which the operator runs next.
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
			if err := op.authorizeWholeTable(part.name); err != nil {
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
	p.way = fsm.WayUndo // The history labels the change as an undo.
	return op.planUndos(p, undos, undone.Entries)
}

// authorizeWholeTable returns an error unless the caller may change the table as a whole.
func (op *UndoChange) authorizeWholeTable(table string) error {
	return op.Guard.Key(table, nil)
}

// authorizeKey returns an error unless the caller may change the key.
func (op *UndoChange) authorizeKey(table string, key []byte) error {
	return op.Guard.Key(table, key)
}

// wasRevertedByHand reports whether somebody has already reverted the creation or the drop of a table by the restore.
func (p *Plan) wasRevertedByHand(part tablePart) bool {
	switch part.kind {
	case createdTable:
		return part.current == nil
	case droppedTable:
		return part.current != nil && p.wasRecreatedAsBefore(part)
	default:
		return false
	}
}

// wasRecreatedAsBefore reports whether the first change after the restore has recreated a dropped table with its previous content.
func (p *Plan) wasRecreatedAsBefore(part tablePart) bool {
	laterChanges := p.changesSince(part)
	if len(laterChanges) == 0 {
		return false
	}
	first := laterChanges[0]
	recreated, isKnown := p.node.FSM().History().At(p.state, part.name, first.Index)
	return isKnown && hasSameContent(withoutExpired(part.before, first.Time), recreated)
}

// prepareMerge returns the undo of one table, and what to report about it. The error is ErrChanged if the table cannot be merged by key.
func (op *UndoChange) prepareMerge(p *Plan, part tablePart) (tableUndo, Undone, error) {
	mergeable, reeditedKeys, err := mergeablePart(part, p.changesSince(part))
	if err != nil {
		return tableUndo{}, Undone{}, err
	}
	undo, outcome, err := op.prepareUndo(p, mergeable)
	if err != nil {
		return tableUndo{}, Undone{}, err
	}
	for _, key := range reeditedKeys {
		if err := op.authorizeKey(part.name, []byte(key)); err != nil {
			return tableUndo{}, Undone{}, err
		}
		outcome.keep(Target{Table: part.name, Key: []byte(key)})
	}
	return undo, outcome, nil
}

// mergeablePart returns a part whose undo loses none of the later changes, and the re-edited keys that it leaves out. The error is
// ErrChanged if there is no such part.
func mergeablePart(part tablePart, laterChanges []fsm.Record) (mergeable tablePart, reeditedKeys []string, err error) {
	if part.kind == editedEntries {
		// The history has a record for each key, and no versions of the table to choose from.
		if part.current == nil {
			return tablePart{}, nil, changedError(part.name)
		}
		part.records, reeditedKeys = keepReeditedRecords(part, laterChanges)
		return part, reeditedKeys, nil
	}
	merge, err := chooseMerge(part)
	if err != nil {
		return tablePart{}, nil, err
	}
	if merge.kind == replacedEntries {
		merge.target, reeditedKeys = keepReeditedKeys(merge, part.current, laterChanges)
	}
	return merge.asPart(part), reeditedKeys, nil
}

// chooseMerge returns the merge that undoes the restore of one table. The error is ErrChanged if the table has since been dropped, or has
// been given another type or key folding.
//
// Dropping or replacing a table would lose the entries that were written to it after the restore. So if the restore has created or dropped
// a table that was written later, an empty table stands for "no table", and the undo adds and deletes single entries.
func chooseMerge(part tablePart) (tableMerge, error) {
	switch {
	case part.kind == droppedTable && part.current == nil:
		return tableMerge{base: nil, target: part.before, kind: droppedTable}, nil

	case part.kind == droppedTable:
		// Somebody has created the table again, so the undo adds the previous entries to the new table.
		empty := emptyLike(part.before)
		if !hasSameKindOfKeys(empty, part.current) {
			return tableMerge{}, changedError(part.name)
		}
		return tableMerge{base: empty, target: part.before, kind: kindOfReplacement(part.before, empty)}, nil

	case !hasSameKindOfKeys(part.after, part.current):
		return tableMerge{}, changedError(part.name)

	case part.kind == createdTable && hasLaterWrites(part):
		// The undo deletes only the entries that came from the snapshot.
		empty := emptyLike(part.after)
		return tableMerge{base: part.after, target: empty, kind: kindOfReplacement(empty, part.after)}, nil

	case part.kind == createdTable:
		// At most deletions have followed, so the undo drops the table. An empty table would bounce mail, whereas a missing one defers it.
		return tableMerge{base: part.current, target: nil, kind: createdTable}, nil

	default:
		return tableMerge{base: part.after, target: part.before, kind: part.kind}, nil
	}
}

// asPart returns the merge in the form that prepareUndo takes: a change from target to base, in the table of the original part.
func (merge tableMerge) asPart(original tablePart) tablePart {
	part := original
	part.before = merge.target
	part.after = merge.base
	part.kind = merge.kind
	return part
}

// hasLaterWrites reports whether an entry was added or modified after the restore. Deleting an entry or ending its temporary value does
// not count.
func hasLaterWrites(part tablePart) bool {
	isWrite := func(change fsm.Change) bool {
		return change.New != nil && !change.NewItem().Equal(change.OldItem().WithoutTemporary())
	}
	return changeset.HasAny(changeset.Filter(changeset.Between(part.after, part.current), isWrite))
}

// keepReeditedKeys returns a target in which each re-edited key of a hash table keeps its value from base, and a sorted list of the keys.
//
// A key is "re-edited" if people have changed it after the restore, and it has ended up with its value from base again. For example, the
// restore deletes an alias, and a colleague adds it again, but then deletes it because its owner has left. The undo must not revive the
// alias. Comparing base with current shows no later change, but the history does.
func keepReeditedKeys(merge tableMerge, current *fsm.Table, laterChanges []fsm.Record) (target *fsm.Table, keys []string) {
	editor := merge.target.EditItems()
	edited := editedValues(laterChanges)
	for _, key := range slices.Sorted(maps.Keys(edited)) {
		inBase := merge.base.Item([]byte(key)).Permanent
		inCurrent := current.Item([]byte(key)).Permanent
		targetItem := merge.target.Item([]byte(key))

		isReedited := changeset.SameValue(edited[key], inBase.Value) && changeset.SameValue(inCurrent.Value, inBase.Value)
		undoWouldChangeKey := !changeset.SameValue(targetItem.Permanent.Value, inBase.Value)
		if isReedited && undoWouldChangeKey {
			targetItem.Permanent = inBase
			editor.Set([]byte(key), targetItem)
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return merge.target, nil
	}
	return editor.Table(), keys
}

// keepReeditedRecords is keepReeditedKeys for a part that has one record for each key. In the returned copy of the records, the permanent
// value of a re-edited key does not change, so the undo leaves it alone.
func keepReeditedRecords(part tablePart, laterChanges []fsm.Record) (records []fsm.Record, keys []string) {
	edited := editedValues(laterChanges)
	records = slices.Clone(part.records)
	for i, record := range records {
		value, isEdited := edited[string(record.Key)]
		if !isEdited {
			continue
		}
		before := record.OldItem()
		after := record.NewItem()
		inCurrent := part.current.Item(record.Key).Permanent

		isReedited := changeset.SameValue(value, after.Permanent.Value) && changeset.SameValue(inCurrent.Value, after.Permanent.Value)
		undoWouldChangeKey := !changeset.SameValue(before.Permanent.Value, after.Permanent.Value)
		if isReedited && undoWouldChangeKey {
			before.Permanent = after.Permanent
			records[i].Change = fsm.NewChange(record.Key, before, after)
			keys = append(keys, string(record.Key))
		}
	}
	return records, keys
}

// editedValues returns, for each key whose last change was a put or a delete, the permanent value that the change has left. The value of a
// deleted key is nil. The records must be oldest first.
func editedValues(records []fsm.Record) map[string][]byte {
	values := map[string][]byte{}
	for _, record := range records {
		if record.Whole || !changesPermanentValue(record.Change) {
			continue
		}
		if record.Way == fsm.WayCommand {
			values[string(record.Key)] = record.NewItem().Permanent.Value
		} else {
			delete(values, string(record.Key)) // Another kind of change, such as an undo, has superseded the edit.
		}
	}
	return values
}

// changesNothing reports whether later changes of a table, or the expiry of its values, have left nothing to undo in it.
func (undo tableUndo) changesNothing() bool {
	switch undo.kind {
	case editedEntries, replacedEntries:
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
		Existed:      part.kind != createdTable,
		HasOtherType: part.before != nil && part.current != nil && part.before.Type != part.current.Type,
	}
}
