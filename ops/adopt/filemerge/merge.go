package filemerge

// This file has the merge of a table with keys. It compares the file's new version with its base, which is the version that was merged
// last, and writes each key that differs into the raft table:
//
//	key      base   version   table   merged table
//	info@    ann    ann       bob     bob            the file has no edit, so the table stays
//	sales@   ann    eve       bob     eve            the edit is written, whatever the table has
//
// leftout.go has the exceptions.

import (
	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// An Input has what a merge needs. Base, Version and Table must not be nil.
type Input struct {
	TableType string // Postfix's name for the type, such as hash or cidr
	HasLists  bool   // the values are lists of recipients, as in virtual_alias_maps

	Base    *packed.Table // the entries of the file at the last merge
	Version *packed.Table // the entries of the file now
	Table   *packed.Table // the permanent entries of the raft table

	// These two are earlier states of the file, and usually nil; see earlierstates.go.
	OldText       *packed.Table // the entries of the text file when "postraft adopt" migrated it
	BeforeDiscard *packed.Table // the entries before "postraft merge --discard"

	// ReadHistory returns the past changes of some keys of the table. It may be nil.
	ReadHistory func(keys []string) History
}

// A Result is the outcome of a merge. The caller decides with Hold whether to write it.
type Result struct {
	Entries *packed.Table // the merged table
	LeftOut []LeftOut

	// The caller stores these two, and passes them in the Input of the next merge.
	OldText       *packed.Table
	BeforeDiscard *packed.Table

	// Unordered has the patterns of the rules for which no certain place was found. If there are any, Entries is the unchanged table.
	Unordered []string

	loss loss
}

// An edit is a key in which a version differs from the base.
type edit struct {
	key     string
	before  Value // in the base
	after   Value // in the version
	inTable Value
}

// Merge merges a version of a file into its table.
func Merge(in Input) Result {
	if dict.IsPattern(in.TableType) {
		return mergeRules(in)
	}
	edits := editsOf(in.Base, in.Version, in.Table)
	history := in.historyOf(edits)
	result := Result{
		OldText:       stateAfterEdits(in.OldText, in.Base, in.Version),
		BeforeDiscard: stateAfterEdits(in.BeforeDiscard, in.Base, in.Version),
		loss:          lossOfKeys(in, edits),
	}
	editor := in.Table.Edit()
	for _, e := range edits {
		wanted := in.mergedValue(e)
		written, reason := in.valueToWrite(e, history)
		if written != wanted {
			result.LeftOut = append(result.LeftOut, LeftOut{Key: e.key, Value: wanted, Reason: reason})
		}
		if written != e.inTable {
			write(editor, e.key, written)
		}
	}
	result.Entries = editor.Table()
	return result
}

// editsOf returns the edits that the table does not have yet, sorted by key.
func editsOf(base, version, table *packed.Table) []edit {
	var edits []edit
	for change := range fsm.Diff(base, version) {
		key := string(change.Key)
		e := edit{
			key:     key,
			before:  valueFromBytes(change.Old),
			after:   valueFromBytes(change.New),
			inTable: ValueOf(table, key),
		}
		if e.after != e.inTable {
			edits = append(edits, e)
		}
	}
	return edits
}

func (in Input) historyOf(edits []edit) History {
	if in.ReadHistory == nil || len(edits) == 0 {
		return nil
	}
	keys := make([]string, 0, len(edits))
	for _, e := range edits {
		keys = append(keys, e.key)
	}
	return in.ReadHistory(keys)
}

// mergedValue returns the value that an edit gives its key. A list of recipients keeps the members that only the table has.
func (in Input) mergedValue(e edit) Value {
	if list, isList := in.listEditOf(e); isList {
		return list.apply()
	}
	return e.after
}
