package tables

// The comment above a line of an applied file becomes the note of its entry, and deleting the comment deletes the note. But an export
// without --notes has no comments at all, and applying it must not delete every note of the table. So a file that has none of the
// previously applied notes is assumed to omit them, and they are kept.

import (
	"postraft/dict"
	"postraft/fsm"
)

// restoreOmittedNotes returns the entries of a file with the notes of the base, the last applied file, if the file omits those notes.
func restoreOmittedNotes(file, base *fsm.Table) *fsm.Table {
	if file.Type != dict.TypeHash || !base.HasMetadata() || sharesNote(file, base) {
		return file
	}
	editor := file.EditSorted()
	for key, inBase := range base.AnnotatedItems() {
		item := editor.Item(key)
		lacksNote := item.Permanent.Value != nil && item.Permanent.Note == ""
		if lacksNote && inBase.Permanent.Note != "" {
			item.Permanent.Note = inBase.Permanent.Note
			editor.Set(key, item)
		}
	}
	return editor.Table()
}

// sharesNote reports whether a file has any note of the base. The note may have passed to another entry, and a comment of that entry may
// continue it.
func sharesNote(file, base *fsm.Table) bool {
	isInBase := map[string]bool{}
	for _, item := range base.AnnotatedItems() {
		isInBase[item.Permanent.Note] = true
	}
	for _, item := range file.AnnotatedItems() {
		note := item.Permanent.Note + " "
		for end, character := range note {
			if character == ' ' && end > 0 && isInBase[note[:end]] {
				return true
			}
		}
	}
	return false
}
