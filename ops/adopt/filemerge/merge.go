package filemerge

// This file writes each edit of a version into the table. Three kinds of edits are left out:
//
//   - A late deployment; see history.go.
//   - An edit that only reverts a discarded version. Suppose that a job has emptied the file, and an operator has discarded that. When the
//     real file returns, all its keys seem to be new, and would overwrite whatever people have changed in the table.
//   - An edit that only repeats the old text, which is the text as it was at the migration. Suppose that somebody added bob@ with
//     "postmap -i" years ago, so that only virtual.db has him. The next postmap would delete him on all relays, although nobody has
//     edited his line. Only the first edit of such a key is in doubt:
//
//	after            base      old text   table
//	the migration    ann bob   ann        ann bob
//	postmap          ann       -          ann bob    the deletion of bob is left out, and the old text is no longer needed

import (
	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
)

// An Input has what a merge needs. Base, Version and Table must not be nil.
type Input struct {
	TableType string // Postfix's name for the type, such as hash or cidr
	HasLists  bool   // the values are lists of recipients, as in virtual_alias_maps

	Base    *packed.Table
	Version *packed.Table
	Table   *packed.Table // the permanent entries of the raft table

	// These two are earlier states of the file. An edit that only returns a key to such a state is left out, as described above. Both are
	// usually nil, and withEdits keeps them up to date.
	OldText       *packed.Table // the entries of the text at the migration
	BeforeDiscard *packed.Table // the keys and values before a version was discarded

	// ReadHistory returns the past changes of some keys of the table. It may be nil.
	ReadHistory func(keys []string) History
}

// A Result is the outcome of a merge. The caller decides with Hold whether to write it.
type Result struct {
	Entries *packed.Table // the merged table
	LeftOut []LeftOut

	// These are the inputs for the next merge, whose base is this version.
	OldText       *packed.Table
	BeforeDiscard *packed.Table

	// Unordered has the patterns of the rules for which no certain place was found. If there are any, Entries is the unchanged table.
	Unordered []string

	loss loss
}

// A LeftOut is an edit that a merge has not written.
type LeftOut struct {
	Key    string
	Value  Value // what the merge would have written
	Reason api.LeftOutReason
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
		OldText:       withEdits(in.OldText, in.Base, in.Version),
		BeforeDiscard: withEdits(in.BeforeDiscard, in.Base, in.Version),
		loss:          lossOfKeys(in, edits),
	}
	table := in.Table.Edit()
	for _, e := range edits {
		wanted := in.mergedValue(e)
		written, reason := in.valueToWrite(e, history)
		if written != wanted {
			result.LeftOut = append(result.LeftOut, LeftOut{Key: e.key, Value: wanted, Reason: reason})
		}
		if written != e.inTable {
			write(table, e.key, written)
		}
	}
	result.Entries = table.Table()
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

// mergedValue returns the value that an edit gives its key.
func (in Input) mergedValue(e edit) Value {
	if list, isList := in.listEditOf(e); isList {
		return list.apply()
	}
	return e.after
}

// valueToWrite is mergedValue without what is left out. The reason applies only if the two differ.
func (in Input) valueToWrite(e edit, history History) (Value, api.LeftOutReason) {
	// The old text may add a key, because that overwrites nothing that Postfix has obeyed.
	repeatsOldText := in.OldText != nil && e.before.Exists && e.after == ValueOf(in.OldText, e.key)
	revertsDiscard := in.BeforeDiscard != nil && e.after == ValueOf(in.BeforeDiscard, e.key)
	switch {
	case repeatsOldText:
		return e.inTable, api.LeftOutOldText
	case revertsDiscard:
		return e.inTable, api.LeftOutDiscard
	default:
		return history.valueUnlessLate(in, e), api.LeftOutLate
	}
}

// withEdits returns an earlier state of a file with the edits from base to version, so that only the first edit of a key is compared with
// that state. The result is nil if the state is nil, or if no key is left in which it differs from the version.
func withEdits(earlier, base, version *packed.Table) *packed.Table {
	if earlier == nil {
		return nil
	}
	editor := earlier.Edit()
	for change := range fsm.Diff(base, version) {
		write(editor, string(change.Key), valueFromBytes(change.New))
	}
	edited := editor.Table()
	if edited.Digest() == version.Digest() {
		return nil
	}
	return edited
}

// AfterDiscard returns Input.BeforeDiscard for the next merge, if the version becomes the base without being written.
func AfterDiscard(in Input) *packed.Table {
	before := in.BeforeDiscard
	if before == nil {
		before = KeysOf(in.TableType, in.Base)
	}
	if before.Digest() == KeysOf(in.TableType, in.Version).Digest() {
		return nil
	}
	return before
}
