package adoptedfile

// This file merges the edits of a file such as /etc/postfix/virtual into the table that has replaced it, one key at a time.
//
// It is a three-way merge with one more input: the file as it was at the previous merge. That input tells a new edit, which is merged at
// once, from a dormant one. A dormant edit may be years old, so it is merged only in a repair.
//
//	key      merge base   previous file   file   table   status
//	info@    ann          ann             ann    bob     nothingToMerge
//	jobs@    -            -               ann    ann     nothingToMerge
//	press@   -            -               ann    -       newEdit
//	desk@    ann          eve             eve    ann     dormantEdit
//	sales@   ann          ann             eve    bob     conflict

import (
	"slices"

	"postraft/fsm/packed"
)

// A keyStatus says what a merge does with one key.
type keyStatus int

const (
	nothingToMerge    keyStatus = iota // the file has not changed the key, or the table has the same change
	newEdit                            // the table gets the value of the file
	dormantEdit                        // the table gets the value of the file, but only in a repair
	conflict                           // both sides have changed the key, and the table keeps its value
	deletedEverywhere                  // only the merge base still has the key
	skipped                            // the file seems to be the wrong one, so the table keeps its value
)

// keysByStatus has a sorted list of keys for each status.
type keysByStatus map[keyStatus][]string

// decideKeys merges a file into a table whose entries have no order.
func decideKeys(f MergeInput) Decision {
	keys := classifyKeys(f)
	toMerge := keys[newEdit]
	if f.IsRepair {
		toMerge = slices.Concat(keys[newEdit], keys[dormantEdit])
	}
	return Decision{
		Entries:           withValuesFrom(f.Table, f.File, toMerge),
		Conflicts:         keys[conflict],
		DormantEdits:      keys[dormantEdit],
		Skipped:           keys[skipped],
		StateAfterMerge:   stateAfterMerge(f, keys),
		StateWithoutMerge: stateWithoutMerge(f, keys),
	}
}

// classifyKeys finds the status of each key in which the file differs from the merge base or from the previous file.
func classifyKeys(f MergeInput) keysByStatus {
	addOnly := addOnlyStatuses(f)
	keys := keysByStatus{}
	for _, key := range differingKeys(f.File, f.Base, f.PreviousFile) {
		values := keyValues{
			base:         valueOf(f.Base, key),
			previousFile: valueOf(f.PreviousFile, key),
			file:         valueOf(f.File, key),
			table:        valueOf(f.Table, key),
		}
		status := values.status()
		if values.table.exists && slices.Contains(addOnly, status) {
			status = skipped
		}
		keys[status] = append(keys[status], key)
	}
	return keys
}

// addOnlyStatuses returns the statuses with which the file may add an entry to the table, but may not change or delete one.
func addOnlyStatuses(f MergeInput) []keyStatus {
	switch {
	case f.isFileReplaced(): // For example, a package has installed its default file.
		return []keyStatus{newEdit, dormantEdit, conflict}
	case f.IsRepair && lacksMostKeys(f.File, f.Base): // The file is far out of date, so its dormant edits would delete most of the table.
		return []keyStatus{dormantEdit}
	default:
		return nil
	}
}

// keyValues are the values of one key in the four inputs of the merge.
type keyValues struct {
	base, previousFile, file, table value
}

func (v keyValues) status() keyStatus {
	switch {
	case !v.previousFile.exists && !v.file.exists && !v.table.exists:
		return deletedEverywhere
	case v.file == v.table, v.file == v.base:
		return nothingToMerge
	case v.file == v.previousFile && v.table == v.base:
		return dormantEdit
	case v.table == v.base, v.table == v.previousFile: // The table has no value of its own that could be lost.
		return newEdit
	default:
		return conflict
	}
}

// A value is what a table has for a key. The zero value stands for a missing key.
type value struct {
	exists bool
	text   string
}

func valueOf(entries *packed.Table, key string) value {
	text, exists := entries.Get([]byte(key))
	return value{exists: exists, text: string(text)}
}
