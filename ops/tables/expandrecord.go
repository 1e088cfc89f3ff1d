package tables

// A large change, such as an import, has one record in the history for the whole table. This file finds the entries that it has changed.

import (
	"iter"
	"slices"

	"postraft/fsm"
)

// IsAboutTable reports whether a record describes the change of a whole table, such as an import. In the history of one key, the same
// import appears as a record with that key, and the result is false.
func IsAboutTable(record fsm.TableRecord) bool {
	return record.Whole && record.Key == nil
}

// A DiffFunc yields changes between two versions of a table, either of which may be nil.
type DiffFunc func(before, after *fsm.Table) iter.Seq[fsm.Change]

// ExpandTableRecord yields the difference between a table before and after the change in a record, for the keys that isVisible accepts.
//
// Reconstructing the table as of the record would mean undoing every later change, which takes 0.3 s for
// 100,000 of them. Instead, for each key that was changed later, the first such change supplies the value
// that the record left. All other keys are compared with a recent version, which is cheap to get.
func (n Node) ExpandTableRecord(record fsm.TableRecord, isVisible func(key []byte) bool, diff DiffFunc) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		state := n.FSM().State()
		changedLater := map[string]bool{}
		recentIndex := record.Index
		for _, later := range entryRecordsAfter(n.FSM().History(), state, record) {
			recentIndex = later.Index
			if !isVisible(later.Key) || changedLater[string(later.Key)] {
				continue
			}
			changedLater[string(later.Key)] = true
			change := fsm.NewChange(later.Key, record.Before.Item(later.Key), later.OldItem())
			if !change.IsEmpty() && !yield(change) {
				return
			}
		}

		recent, known := n.FSM().History().At(state, record.Table, recentIndex)
		if !known {
			return
		}
		for change := range diff(record.Before, recent) {
			if isVisible(change.Key) && !changedLater[string(change.Key)] && !yield(change) {
				return
			}
		}
	}
}

// entryRecordsAfter returns the unbroken run of records for single entries that directly follows a record, oldest first.
func entryRecordsAfter(history *fsm.History, state *fsm.State, record fsm.TableRecord) []fsm.Record {
	later, completeSince := history.Since(state, record.Table, record.Index)
	if completeSince > record.Index {
		return nil // The history has lost the first of them, so the others may not show the values that the record left.
	}
	// The run ends at the next record for the whole table, which does not say which keys it has changed.
	if end := slices.IndexFunc(later, func(r fsm.Record) bool { return r.Whole }); end >= 0 {
		return later[:end]
	}
	return later
}
