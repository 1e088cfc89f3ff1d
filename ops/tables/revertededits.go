package tables

// The agent merges each edit of a migrated file once. If a restore reverts that edit, the file and its table differ from then on, and
// postmap(1) does not help, because the file has not changed again. This file finds such edits in the history, so that a restore can
// name them.
//
// A snapshot file may come from any time, and even from another cluster. So the values decide, and not the Raft indexes: for each key that
// the restore changes, it reverts the changes since that key last had the restored value. For example:
//
//	change 5   put    info@: none -> ann
//	change 8   edit   info@: ann -> bob
//	change 9   put    info@: bob -> eve
//
// A restore of "ann" reverts the edit, and a restore of "bob" does not. The text of a pattern table counts as one value.
//
// Invariant: the result is only a notice for the operator. Computing it leaves the plan as it is, and cannot make its commit fail.

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// maxRevertedKeys limits RevertedEdits.Keys.
const maxRevertedKeys = 10

// RevertedEdits are the edits of one migrated file that a restore reverts.
type RevertedEdits struct {
	Origin fsm.Origin // has the relay and the file

	// Keys has up to maxRevertedKeys of the edited keys, and KeyCount counts all. Both are zero for a pattern table.
	Keys     []string
	KeyCount int
}

// RevertedEdits returns the edits of migrated files that a restore reverts in one table of its plan, as far as the history still has them.
// It returns nil for other operations.
func (p *Plan) RevertedEdits(table *TableChange) []RevertedEdits {
	isRestore := p.way == fsm.WayRestore || p.way == fsm.WaySnapshot
	if !isRestore || table.Creates {
		return nil
	}
	history := p.valueHistorySinceFirstEdit(table.Name)
	if history == nil {
		return nil
	}
	current := p.Peek(table.Name) // Read would make the commit fail if the table changes meanwhile.
	if dict.IsPattern(current.Type) {
		return revertedEditsOfText(history, current, table.After())
	}
	return revertedEditsOfKeys(history, table)
}

// revertedEditsOfText returns the edits that the restore of a pattern table reverts.
func revertedEditsOfText(history *valueHistory, current, restored *fsm.Table) []RevertedEdits {
	if current.TextSignature() == restored.TextSignature() {
		return nil
	}
	var reverted []RevertedEdits
	changes := changesRevertedBy(textValue(restored), history.changesOfText())
	for _, origin := range editedFilesOf(changes) {
		reverted = append(reverted, RevertedEdits{Origin: origin})
	}
	return reverted
}

// revertedEditsOfKeys returns the edits that the restore of a hash table reverts.
func revertedEditsOfKeys(history *valueHistory, restore *TableChange) []RevertedEdits {
	var reverted []RevertedEdits
	for entry := range restore.changes {
		if !changesPermanentValue(entry) {
			continue
		}
		changes := changesRevertedBy(entry.NewItem().Permanent.Value, history.changesOfKey(entry.Key))
		for _, origin := range editedFilesOf(changes) {
			reverted = withRevertedKey(reverted, origin, entry.Key)
		}
	}
	return reverted
}

// withRevertedKey adds a key to the edits that have an origin.
func withRevertedKey(reverted []RevertedEdits, origin fsm.Origin, key []byte) []RevertedEdits {
	position := slices.IndexFunc(reverted, func(edits RevertedEdits) bool { return edits.Origin == origin })
	if position < 0 {
		position = len(reverted)
		reverted = append(reverted, RevertedEdits{Origin: origin})
	}
	edits := &reverted[position]
	edits.KeyCount++
	if len(edits.Keys) < maxRevertedKeys {
		edits.Keys = append(edits.Keys, string(key))
	}
	return reverted
}

// changesRevertedBy returns the changes of a value since it last equalled restored, newest first. changes are sorted oldest first.
func changesRevertedBy(restored []byte, changes []valueChange) []valueChange {
	var reverted []valueChange
	for _, change := range slices.Backward(changes) {
		if changeset.SameValue(change.before, change.after) {
			continue // It has changed something else, such as a note or another key.
		}
		if changeset.SameValue(change.after, restored) {
			// This change has written the restored value, so the restore keeps it.
			return reverted
		}
		reverted = append(reverted, change)
		if changeset.SameValue(change.before, restored) {
			// This change has overwritten the restored value. The case above may never come, because an undo or a restore may have
			// written that value, and changes lacks those.
			return reverted
		}
	}
	return reverted
}

// editedFilesOf returns the distinct origins of those changes that are edits of a migrated file.
func editedFilesOf(changes []valueChange) []fsm.Origin {
	var origins []fsm.Origin
	for _, change := range changes {
		origin := change.record.Origin
		if isEditOfFile(*change.record) && !slices.Contains(origins, origin) {
			origins = append(origins, origin)
		}
	}
	return origins
}

func isEditOfFile(record fsm.Record) bool {
	_, isEdit := record.EditedFile()
	return isEdit
}
