package tables

// Lowering a limit of a table evicts entries. This file plans the undo of such a change, which must restore both the limit and the entries.

import "postraft/fsm"

// planLimitUndo reverts a new max-entries or expire-after: the table gets its previous limits, and the entries that were evicted
// since. Later log entries may have evicted those, so this undo starts from the previous version and not from a list of changes.
func (op *UndoChange) planLimitUndo(p *Plan, part tablePart) error {
	if err := op.Guard.Key(part.name, nil); err != nil {
		return err
	}
	if part.current == nil {
		return noTableError(part.name)
	}
	if err := p.memory.Reserve(part.before.Size()); err != nil {
		return err
	}

	// Replaying all later changes except for the evictions gives the table as it would be without the limit.
	replay := part.before.EditItems()
	records, _ := p.node.FSM().History().Records(p.state, part.name)
	for _, record := range records {
		switch {
		case record.Index <= op.Index, record.Way == fsm.WayExpiry:
		case record.Whole:
			return changedError(part.name)
		default:
			replay.Set(record.Key, record.NewItem())
		}
	}

	// The history may lack some changes, so only missing entries are taken from the replay.
	editor := part.current.EditSorted()
	undone := Undone{Tables: []string{part.name}, RestoredLimits: true}
	for change := range fsm.DiffItems(part.current, replay.Table()) {
		if evicted := change.NewItem().At(p.now); change.Old == nil && evicted.Current().Value != nil {
			editor.Set(change.Key, evicted)
			undone.Entries++
		}
	}
	restored := editor.Table()
	restored.Settings.MaxEntries = part.before.Settings.MaxEntries
	restored.Settings.ExpireAfter = part.before.Settings.ExpireAfter

	p.result.Undone = undone
	p.way = fsm.WayUndo
	p.privilege = ManagesTables
	tableUndo{tablePart: part}.replaceWith(p, fsm.ActionRestore, restored)
	return nil
}
