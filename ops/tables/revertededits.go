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

import (
	"cmp"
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

	// Keys has the first of the edited keys, and KeyCount counts all. Both are zero for a pattern table.
	Keys     []string
	KeyCount int
}

// RevertedEdits returns the edits of migrated files that a restore reverts in one table of its plan, as far as the history still has them.
// It returns nil for other operations. The commit does not depend on anything because of this call.
func (p *Plan) RevertedEdits(table *TableChange) []RevertedEdits {
	isRestore := p.way == fsm.WayRestore || p.way == fsm.WaySnapshot
	if !isRestore || table.Creates {
		return nil
	}
	history := p.changesSinceFirstEdit(table.Name)
	if history == nil {
		return nil
	}

	var reverted []RevertedEdits
	if current := p.Peek(table.Name); dict.IsPattern(current.Type) {
		if current.TextSignature() == table.After().TextSignature() {
			return nil
		}
		for _, origin := range editsSince(textValue(table.After()), history.changesOfText()) {
			reverted = append(reverted, RevertedEdits{Origin: origin})
		}
		return reverted
	}
	for change := range table.changes {
		if !changesPermanentValue(change) {
			continue
		}
		for _, origin := range editsSince(change.NewItem().Permanent.Value, history.changesOfKey(change.Key)) {
			reverted = withRevertedKey(reverted, origin, change.Key)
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

// A valueChange is the effect of one record of the history on one permanent value. A nil value means that the key is absent.
type valueChange struct {
	record        *fsm.Record
	before, after []byte
}

// editsSince returns the distinct origins of the edits that have changed a value since it last equalled restored. changes are sorted
// oldest first.
func editsSince(restored []byte, changes []valueChange) []fsm.Origin {
	var origins []fsm.Origin
	for _, change := range slices.Backward(changes) {
		if changeset.SameValue(change.before, change.after) {
			continue
		}
		if changeset.SameValue(change.after, restored) {
			break
		}
		origin := change.record.Origin
		if isEditOfFile(*change.record) && !slices.Contains(origins, origin) {
			origins = append(origins, origin)
		}
		if changeset.SameValue(change.before, restored) {
			break
		}
	}
	return origins
}

func isEditOfFile(record fsm.Record) bool {
	_, isEdit := record.EditedFile()
	return isEdit
}

// recentChanges are the newest records of one table, oldest first.
type recentChanges struct {
	byKey        map[string][]*fsm.Record // the records of single entries
	replacements []tableReplacement       // the records of the whole table
}

type tableReplacement struct {
	record *fsm.Record
	after  *fsm.Table
}

// changesSinceFirstEdit returns nil if the history has no edit of a table. It leaves out restores and undos, which only repeat earlier
// values. So an edit is still found after somebody has reverted it and has undone that.
func (p *Plan) changesSinceFirstEdit(name string) *recentChanges {
	history := p.node.FSM().History()
	records, _ := history.Records(p.state, name)
	first := slices.IndexFunc(records, isEditOfFile)
	if first < 0 {
		return nil
	}
	changes := &recentChanges{byKey: map[string][]*fsm.Record{}}
	for i := first; i < len(records); i++ {
		record := &records[i]
		if record.Way == fsm.WayRestore || record.Way == fsm.WaySnapshot || record.Way == fsm.WayUndo {
			continue
		}
		if !record.Whole {
			key := string(record.Key)
			changes.byKey[key] = append(changes.byKey[key], record)
			continue
		}
		after, isKnown := history.At(p.state, name, record.Index)
		if isKnown {
			changes.replacements = append(changes.replacements, tableReplacement{record: record, after: after})
		}
	}
	return changes
}

// changesOfKey returns what the records have done to a key, oldest first.
func (c *recentChanges) changesOfKey(key []byte) []valueChange {
	var changes []valueChange
	for _, record := range c.byKey[string(key)] {
		changes = append(changes, valueChange{
			record: record,
			before: record.OldItem().Permanent.Value,
			after:  record.NewItem().Permanent.Value,
		})
	}
	for _, replacement := range c.replacements {
		changes = append(changes, valueChange{
			record: replacement.record,
			before: replacement.record.Before.Item(key).Permanent.Value,
			after:  replacement.after.Item(key).Permanent.Value,
		})
	}
	slices.SortStableFunc(changes, func(a, b valueChange) int { return cmp.Compare(a.record.Index, b.record.Index) })
	return changes
}

// changesOfText returns what the records have done to the text of a pattern table, oldest first.
func (c *recentChanges) changesOfText() []valueChange {
	var changes []valueChange
	for _, replacement := range c.replacements {
		changes = append(changes, valueChange{
			record: replacement.record,
			before: textValue(replacement.record.Before),
			after:  textValue(replacement.after),
		})
	}
	return changes
}

// textValue returns a short value that stands for the whole text of a pattern table, which may be nil.
func textValue(table *fsm.Table) []byte {
	return []byte(table.TextSignature())
}
