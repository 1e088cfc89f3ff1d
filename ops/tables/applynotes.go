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

// sharesNote reports whether any permanent entry of a file has the same note as in the base.
func sharesNote(file, base *fsm.Table) bool {
	for key, inBase := range base.AnnotatedItems() {
		note := inBase.Permanent.Note
		if note == "" {
			continue
		}
		inFile := file.Item(key).Permanent
		if inFile.Value != nil && inFile.Note == note {
			return true
		}
	}
	return false
}
