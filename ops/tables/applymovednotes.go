package tables

// The comment above a line is the note of its entry, but people also use comments as headings. A line that is added or deleted below a
// heading passes it to another entry:
//
//	old file   new file
//	# Sales    # Sales
//	bob ...    ann ...
//	           bob ...     This entry has lost its note, although nobody has edited it.
//
// If somebody has given bob a note in the table meanwhile, an apply would see two edits of one note, and report a conflict. This file
// recognizes that the heading has only moved, so that the apply keeps the note of the table.
//
// Invariant: a comment counts as moved only if another entry of the file has gained what this one has lost, and the other way round.

import (
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/threeway"
)

// A noteEdit is the comment that an entry has lost in the file, and the one that it has gained. Either may be empty.
type noteEdit struct {
	lost, gained string
}

// noteEditOf compares the notes of two versions of an entry. Adjacent comments are joined into one note, so a heading may be only its
// beginning: from "Sales part-time" to "part-time", the entry has lost "Sales".
func noteEditOf(before, after dict.Item) noteEdit {
	oldNote := before.Permanent.Note
	newNote := after.Permanent.Note
	if heading, found := strings.CutSuffix(oldNote, " "+newNote); found {
		return noteEdit{lost: heading}
	}
	if heading, found := strings.CutSuffix(newNote, " "+oldNote); found {
		return noteEdit{gained: heading}
	}
	return noteEdit{lost: oldNote, gained: newNote}
}

// noteEditsBetween returns the edits of all notes that differ between two files, including those of added and deleted entries.
func noteEditsBetween(oldFile, newFile *fsm.Table) []noteEdit {
	var edits []noteEdit
	for change := range fsm.DiffItems(oldFile, newFile) {
		if change.OldItem().Permanent.Note != change.NewItem().Permanent.Note {
			edits = append(edits, noteEditOf(change.OldItem(), change.NewItem()))
		}
	}
	return edits
}

// hasOnlyMoved reports whether another entry has gained the comment that an edit loses, and has lost the one that it gains.
func hasOnlyMoved(edit noteEdit, all []noteEdit) bool {
	isLossExplained := edit.lost == ""
	isGainExplained := edit.gained == ""
	for _, other := range all {
		if other == edit {
			continue
		}
		if beginsWith(other.gained, edit.lost) {
			isLossExplained = true
		}
		if beginsWith(other.lost, edit.gained) {
			isGainExplained = true
		}
		if isLossExplained && isGainExplained {
			break
		}
	}
	return isLossExplained && isGainExplained
}

// beginsWith reports whether a note begins with the whole words of a comment.
func beginsWith(note, comment string) bool {
	return strings.HasPrefix(note+" ", comment+" ")
}

// hasConflictOfNotes reports whether the file and the table both have an entry, and have changed its note differently.
func hasConflictOfNotes(versions threeway.Items) bool {
	base := versions.Base.Permanent
	inTable := versions.Current.Permanent
	inFile := versions.Wanted.Permanent
	haveBothChanged := inTable.Note != base.Note && inFile.Note != base.Note
	return inTable.Value != nil && inFile.Value != nil && haveBothChanged && inTable.Note != inFile.Note
}
