package filemerge

// The state machine's fsm.History is ordered by Raft index, and stores a pattern table by line number. This file regroups it by key.

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// A TableLog reads the past changes of one table.
type TableLog struct {
	History *fsm.History
	State   *fsm.State
	Table   string
	OwnNode string // the name of the relay whose file is merged
}

// Read is an Input.ReadHistory, for sorted keys. It cannot return what this node's history has evicted, so a very late deployment counts as
// a new edit.
func (l TableLog) Read(keys []string) History {
	table, exists := l.State.Table(l.Table)
	if !exists {
		return nil
	}
	records, _ := l.History.Records(l.State, l.Table)

	// A record of a large or a pattern table takes a comparison of two versions. Most keys have only ever been changed by files, and so
	// cannot be late. The first pass finds the others.
	var notFromFiles []fsm.Record
	for _, record := range records {
		if !l.authorOf(record).IsFile() {
			notFromFiles = append(notFromFiles, record)
		}
	}
	if len(l.changesOf(table.Type, notFromFiles, keys)) == 0 {
		return nil
	}
	return l.changesOf(table.Type, records, keys)
}

func (l TableLog) authorOf(record fsm.Record) Author {
	_, isEdit := record.EditedFile()
	isFile := isEdit || record.Way == fsm.WayWatchFile
	switch {
	case isFile && record.Node == l.OwnNode:
		return OwnFile
	case isFile:
		return OtherFile
	case record.Way == fsm.WayImport, record.Way == fsm.WayMerge, record.Way == fsm.WayApply:
		return Import
	default:
		return Person
	}
}

// changesOf returns what some records have done to the permanent values of some keys.
func (l TableLog) changesOf(tableType string, records []fsm.Record, keys []string) History {
	history := History{}
	var comparedIndex uint64 // One log entry can have many records, but needs only one comparison.
	for _, record := range records {
		change := Change{
			Author: l.authorOf(record),
			Before: valueFromBytes(record.OldItem().Permanent.Value),
			After:  valueFromBytes(record.NewItem().Permanent.Value),
		}
		isAboutOneKey := !record.Whole
		switch {
		case isAboutOneKey && change.Before == change.After:
			// Only a note or a temporary value has changed.
		case isAboutOneKey && !dict.IsPattern(tableType):
			key := string(record.Key)
			if _, isWanted := slices.BinarySearch(keys, key); isWanted {
				history[key] = append(history[key], change)
			}
		case record.Index != comparedIndex:
			l.addComparison(history, record, keys)
			comparedIndex = record.Index
		}
	}
	return history
}

// addComparison adds the changes of a record that names no key, or only a line number. The creation of the table is no change.
func (l TableLog) addComparison(history History, record fsm.Record, keys []string) {
	before, _ := l.History.At(l.State, l.Table, record.Index-1)
	after, _ := l.History.At(l.State, l.Table, record.Index)
	if before == nil || after == nil {
		return
	}
	valuesBefore := KeysOf(before.Type, before.Permanent())
	valuesAfter := KeysOf(after.Type, after.Permanent())
	for _, key := range keys {
		change := Change{Author: l.authorOf(record), Before: ValueOf(valuesBefore, key), After: ValueOf(valuesAfter, key)}
		if change.Before != change.After {
			history[key] = append(history[key], change)
		}
	}
}

// OwnEditAfter returns the Raft index of the first edit that this relay's file has made to the table after an index, or 0 if there is none.
func (l TableLog) OwnEditAfter(index uint64) uint64 {
	records, _ := l.History.Records(l.State, l.Table)
	for _, record := range records {
		if record.Index > index && l.authorOf(record) == OwnFile {
			return record.Index
		}
	}
	return 0
}

// KeysChangedAfter returns those of some sorted keys whose permanent values are no longer as they were at a Raft index. It returns none if
// the history does not reach back that far.
func (l TableLog) KeysChangedAfter(index uint64, keys []string) []string {
	present, exists := l.State.Table(l.Table)
	if !exists || present.Version <= index {
		return nil
	}
	past, _ := l.History.At(l.State, l.Table, index)
	if past == nil {
		return nil
	}
	before := KeysOf(past.Type, past.Permanent())
	now := KeysOf(present.Type, present.Permanent())
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return ValueOf(before, key) == ValueOf(now, key) })
}
