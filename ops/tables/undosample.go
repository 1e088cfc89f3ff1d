package tables

// This file describes the first few entries that an undo reverts, for the report that a person reads.

import (
	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
)

// maxUndoneSample limits Undone.Sample. An undo is requested by a number, so a person needs some entries to see that it was the right one.
const maxUndoneSample = 5

// An UndoneEntry describes the effect of an undo on one entry, for people.
type UndoneEntry struct {
	Table  string `json:"table"`
	Entry  string `json:"entry"`  // the key, or a line of a pattern table
	Effect string `json:"effect"` // "added", "changed" or "deleted"
}

// sampleOfUndo returns the first entries that a finished plan changes.
func (p *Plan) sampleOfUndo() []UndoneEntry {
	var sample []UndoneEntry
	for _, table := range p.Tables {
		for change := range table.changes {
			sample = append(sample, table.describeUndone(change))
			if len(sample) == maxUndoneSample {
				return sample
			}
		}
	}
	return sample
}

func (t *TableChange) describeUndone(change fsm.Change) UndoneEntry {
	switch {
	case change.New == nil:
		return UndoneEntry{Table: t.Name, Entry: nameEntry(t.payload.Before, change.Key, change.Old), Effect: "deleted"}
	case change.Old == nil:
		return UndoneEntry{Table: t.Name, Entry: nameEntry(t.payload.After, change.Key, change.New), Effect: "added"}
	default:
		return UndoneEntry{Table: t.Name, Entry: nameEntry(t.payload.After, change.Key, change.New), Effect: "changed"}
	}
}

// nameEntry returns the key of an entry. The key of a rule is only its line number, so a rule is named by its text. table is nil for the
// result of an edit, which has no such rules.
func nameEntry(table *fsm.Table, key, value []byte) string {
	if table == nil || !dict.IsPattern(table.Type) {
		return string(key)
	}
	if _, err := pattern.ParseNetwork(string(key)); err == nil {
		return string(key)
	}
	return string(value)
}
