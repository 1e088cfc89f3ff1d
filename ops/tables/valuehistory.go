package tables

// The history of a table has two kinds of records: a put records one entry, and an import the whole table. revertededits.go needs the
// changes of one value, whichever kind has made them. This file extracts those. For the key info@:
//
//	record 5   put      info@ ann          none -> ann
//	record 6   put      help@ eve          (left out)
//	record 8   import   the whole table    ann -> bob
//
// Invariant: the changes of a value are sorted oldest first. They can have gaps, so one need not start with the result of the previous one.

import (
	"cmp"
	"slices"

	"postraft/fsm"
)

// A valueChange is the effect of one record of the history on one permanent value. A nil value means that the key is absent.
type valueChange struct {
	record        *fsm.Record
	before, after []byte
}

// A valueHistory has the newest records of one table, oldest first.
type valueHistory struct {
	byKey        map[string][]*fsm.Record // the records of single entries
	replacements []tableReplacement       // the records of the whole table
}

type tableReplacement struct {
	record *fsm.Record
	after  *fsm.Table
}

// valueHistorySinceFirstEdit returns the history of a table from the oldest known edit of a migrated file on, or nil if there is none.
//
// It leaves out restores and undos, which only repeat earlier values. So an edit is still found after somebody has reverted it and has
// undone that.
func (p *Plan) valueHistorySinceFirstEdit(name string) *valueHistory {
	history := p.node.FSM().History()
	records, _ := history.Records(p.state, name)
	first := slices.IndexFunc(records, isEditOfFile)
	if first < 0 {
		return nil
	}
	changes := &valueHistory{byKey: map[string][]*fsm.Record{}}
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
func (h *valueHistory) changesOfKey(key []byte) []valueChange {
	var changes []valueChange
	for _, record := range h.byKey[string(key)] {
		changes = append(changes, valueChange{
			record: record,
			before: record.OldItem().Permanent.Value,
			after:  record.NewItem().Permanent.Value,
		})
	}
	for _, replacement := range h.replacements {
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
func (h *valueHistory) changesOfText() []valueChange {
	var changes []valueChange
	for _, replacement := range h.replacements {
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
