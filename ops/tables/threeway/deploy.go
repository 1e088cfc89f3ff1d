package threeway

// An apply writes what its file has changed, and keeps what others have changed in the table. This file computes that merge. The base is the
// last applied file, the current version is the table, and the wanted version is the new file:
//
//	key   base   current   wanted   merged
//	a     1      2         1        2        only the table has changed
//	b     1      1         3        3        only the file has changed
//	c     1      2         3        3        a conflict
//
// Invariant: the wanted version wins every conflict. The caller finds the conflicts afterwards, by checking whether the merged version
// overwrites a change of the table, and then refuses the apply.

import (
	"time"

	"postraft/dict"
)

// MergePreferringWanted merges the versions of one key. Its permanent and its temporary value are merged independently.
func (i Items) MergePreferringWanted(now time.Time) dict.Item {
	merged := i.Wanted
	merged.Permanent = mergePermanent(i.Base.Permanent, i.Current.Permanent, i.Wanted.Permanent)
	if i.At(now).hasOnlyTableChangedTemporary() {
		merged.Temporary = i.Current.Temporary
		merged.Expires = i.Current.Expires
	}
	return merged
}

// hasOnlyTableChangedTemporary reports whether the temporary value has changed in the table, but not in the file.
func (i Items) hasOnlyTableChangedTemporary() bool {
	// The file's notes are not compared. A line without a comment gets its note from the table, so a different note proves no edit.
	isUnchangedInFile := sameValue(i.Base.Temporary, i.Wanted.Temporary) && i.Base.Expires.Equal(i.Wanted.Expires)
	return isUnchangedInFile && !sameTemporary(i.Base, i.Current)
}

// mergePermanent merges a permanent value and its note separately, unless one side has deleted the entry.
func mergePermanent(base, current, wanted dict.Layer) dict.Layer {
	isValueEdited := !sameValue(base, wanted)
	isNoteEdited := !sameNote(base, wanted)
	if !isValueEdited && !isNoteEdited {
		return current
	}
	if current.Value == nil || wanted.Value == nil {
		return wanted
	}
	merged := wanted
	if !isValueEdited {
		merged.Value = current.Value
	}
	if !isNoteEdited {
		merged.Note = current.Note
	}
	return merged
}

// MergePreferringWanted merges the versions of a pattern table rule by rule, and returns the text.
//
// A rule must stay inside its IF...ENDIF block. Where a merge cannot ensure that, it returns the wanted text, so that every change of the
// table counts as a conflict.
func (r *Rules) MergePreferringWanted() []byte {
	if r.wanted.changesConditionsOf(r.base) || r.current.changesConditionsOf(r.base) {
		return r.wanted.source()
	}
	rules := r.orderedRules(func(id ruleID) *rule {
		isEditedInFile := !sameRule(r.base.find(id), r.wanted.find(id))
		if r.haveTheyChanged(id) && !isEditedInFile {
			return r.current.find(id)
		}
		return r.wanted.find(id)
	})
	merged := join(rules)

	// Only parsing the result shows whether a rule of one side has ended up inside a block of the other.
	if !hasSameConditions(rules, parse(r.typ, merged)) {
		return r.wanted.source()
	}
	return merged
}
