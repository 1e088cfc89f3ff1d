package console

// This file decides whether a change in the history gets an Undo button. The service says whether the user has the rights. The console
// also leaves the button out where an undo would fail or do nothing, for example because somebody has changed the same entry again.

import (
	"fmt"
	"net/url"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// undoButtonURL returns the URL that undoes the change with the given records, or "" if the change gets no button.
func undoButtonURL(r *request, records []fsm.TableRecord) string {
	first := records[0]
	if !isUndoable(records, r.Session.TypeOf(first.Table)) {
		return ""
	}
	if !r.Session.MayUndo(r.Context(), records) {
		return ""
	}
	if isTableOvertaken(r, records) {
		return ""
	}
	if len(records) > 1 || tables.IsAboutTable(first) {
		return fmt.Sprintf("/undo?index=%d", first.Index)
	}
	return fmt.Sprintf("/tables/%s/undo?exact&key=%s&index=%d", first.Table, url.QueryEscape(string(first.Key)), first.Index)
}

// isUndoable reports whether the console can undo this kind of change. tableType is the type of the first record's table.
func isUndoable(records []fsm.TableRecord, tableType string) bool {
	first := records[0]
	switch {
	case first.EndsTemporary():
		return false // A temporary value has expired.
	case tables.IsAboutTable(first):
		isNewTable := first.Before == nil
		return !isNewTable && first.Way != fsm.WayRename
	case first.Whole && dict.IsPattern(tableType):
		return false // The record shows one rule of an import, and a list of rules can only be undone as a whole.
	case len(records) == 1:
		return !first.IsEmpty() // An entry that was saved unchanged has nothing to undo.
	default:
		return true
	}
}

// isTableOvertaken reports whether a change has replaced one hash table, and each of its entries has been changed again since. It compares
// at most previewSize entries, and returns false if there are more.
func isTableOvertaken(r *request, records []fsm.TableRecord) bool {
	record := records[0]
	isReplacement := len(records) == 1 && tables.IsAboutTable(record) && record.Op == "replace"
	if !isReplacement || r.Session.TypeOf(record.Table) != dict.TypeHash {
		return false
	}
	compared := 0
	for change := range r.desk().ExpandRecord(record) {
		current := r.Session.Item(record.Table, change.Key)
		_, canRevert := tables.Revert(change, current, r.Session.Now())
		if canRevert || compared == previewSize {
			return false
		}
		compared++
	}
	return compared > 0
}
