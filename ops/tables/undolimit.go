package tables

// This file plans the undo of a lowered max-entries or expire-after. Such a limit keeps evicting entries long after it was set:
//
//	index 10   max-entries is lowered from 1000 to 2     the table has a, b and c, so a is evicted
//	index 11   somebody adds d                           b is evicted
//	index 12   somebody deletes c
//
// The undo of index 10 restores the limit of 1000, and adds a and b. It keeps d, and does not bring c back.
//
// Invariant: the undo only adds entries. It changes none that the table has now.

import (
	"time"

	"postraft/fsm"
)

// planLimitUndo adds to the plan a version of the table that has its previous limits and its evicted entries.
func (op *UndoChange) planLimitUndo(p *Plan, part tablePart) error {
	if err := op.Guard.Key(part.name, nil); err != nil { // A nil key asks for the right to change the whole table.
		return err
	}
	if part.current == nil {
		return noTableError(part.name)
	}
	if err := p.memory.Reserve(part.before.Size()); err != nil {
		return err
	}

	records, _ := p.node.FSM().History().Records(p.state, part.name)
	unlimited, ok := replayWithoutEvictions(part.before, records, op.Index)
	if !ok {
		return changedError(part.name)
	}
	restored, added := addMissingEntries(part.current, unlimited, p.now)
	restored.Settings.MaxEntries = part.before.Settings.MaxEntries
	restored.Settings.ExpireAfter = part.before.Settings.ExpireAfter

	p.result.Undone = Undone{Tables: []string{part.name}, Entries: added, RestoredLimits: true}
	p.way = fsm.WayUndo
	p.privilege = ManagesTables
	tableUndo{tablePart: part}.replaceWith(p, fsm.ActionRestore, restored)
	return nil
}

// replayWithoutEvictions returns the table as it would be if its limit had not been lowered at limitIndex. before is the version that
// preceded that change. ok is false if the table has been replaced as a whole since, for example by an import.
func replayWithoutEvictions(before *fsm.Table, records []fsm.Record, limitIndex uint64) (table *fsm.Table, ok bool) {
	editor := before.EditItems()
	for _, record := range records {
		isEviction := record.Way == fsm.WayExpiry
		if record.Index <= limitIndex || isEviction {
			continue
		}
		if record.Whole {
			return nil, false
		}
		editor.Set(record.Key, record.NewItem())
	}
	return editor.Table(), true
}

// addMissingEntries returns current with the entries that only source has, unless they have expired. Other differences are ignored,
// because source comes from the history, which may lack some changes.
func addMissingEntries(current, source *fsm.Table, now time.Time) (table *fsm.Table, added int) {
	editor := current.EditSorted()
	for change := range fsm.DiffItems(current, source) {
		isMissing := change.Old == nil
		entry := change.NewItem().At(now)
		hasValue := entry.Current().Value != nil
		if isMissing && hasValue {
			editor.Set(change.Key, entry)
			added++
		}
	}
	return editor.Table(), added
}
