package adoptedfile

// A migration imports the database of a table, such as virtual.db, because Postfix has used that. Edits are read from the text, such as
// /etc/postfix/virtual. The entries on which the two disagreed at the migration are the old difference. Either side may be right:
//
//   - somebody may have added an alias to the text, and forgotten postmap; or
//   - a program may have added an alias to the database with "postmap -i", or a deployment may have copied only the database.
//
// Invariant: only "postraft adopt --repair" applies an old difference, because the operator sees its plan. Any other run may be unattended,
// and applies only what has changed in the text. To tell the two apart, a file has two earlier versions:
//
//	            base      text base   text now   base after a run without --repair
//	desk@       edda      olaf        olaf       edda    an old difference
//	workshop@   tove      -           -          tove    an old difference
//	press@      -         -           ann        ann     a change of the text
//
// The base has the entries that count as imported, and Original.Digest identifies it. The text base is the text as it was at the migration
// or at its last merge, and Original.TextDigest identifies it. On most relays the two are equal.
//
// An Edit is a pair of versions: Edit.Base is the earlier one, and Edit.File the later one.
//
// rebuilt.go decides when the agent reports an old difference.

import (
	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// HasOldDifference reports whether the text base is known to differ from the base.
func (o Original) HasOldDifference() bool {
	return o.TextDigest != "" && o.TextDigest != o.Digest
}

// HasBaseStamp reports whether the file still has the size and the modification time that it had when its base was made.
func (o Original) HasBaseStamp() bool {
	current, err := StampOf(o.Path)
	return err == nil && current == o.Stamp
}

// HasBaseSize is like HasBaseStamp, but ignores the modification time.
func (o Original) HasBaseSize() bool {
	current, err := StampOf(o.Path)
	return err == nil && current.Size == o.Size
}

// EditOf returns the whole edit of a file that now has the given entries, including any old difference.
func (s Store) EditOf(o Original, entries *packed.Table) Edit {
	return Edit{
		Base:          s.version(o.Table, o.Digest),
		File:          entries,
		IsReplacement: o.WasRemoved,
	}
}

// TextBase returns the entries of the text base, or nil if they were not saved.
func (s Store) TextBase(o Original) *packed.Table {
	return s.version(o.Table, o.TextDigest)
}

// Since returns the edit without its old difference. In the example above, the result only adds press@ to the base.
//
// e.Base must not be nil. The file must have a database, which rules out pattern tables.
func (e Edit) Since(textBase *packed.Table) Edit {
	editedBase := e.Base.Edit()
	for change := range fsm.Diff(textBase, e.File) {
		if change.New == nil {
			editedBase.Delete(change.Key)
		} else {
			editedBase.Put(change.Key, change.New)
		}
	}
	textEdit := Edit{Base: textBase, File: e.File}
	seemsAnotherFile := textEdit.replacesBase(dict.TypeHash) // The text has lost too many entries for an ordinary edit.
	return Edit{
		Base:          e.Base,
		File:          editedBase.Table(),
		IsReplacement: e.IsReplacement || seemsAnotherFile,
	}
}

// BaseAfter returns the next base after a partial merge, which is the last column of the example above. merged is the result of e.Since.
func (e Edit) BaseAfter(merged Edit) *packed.Table {
	wasReplaced := merged.IsReplacement || e.replacesBase(dict.TypeHash)
	if !wasReplaced {
		return merged.File
	}

	// Another file has taken the place of the text, so a repair may add its entries, but must not change or delete any. The next base is
	// therefore the text without the entries that have yet to be added.
	base := e.File.Edit()
	for change := range fsm.Diff(merged.File, e.File) {
		if change.Old == nil {
			base.Delete(change.Key)
		}
	}
	return base.Table()
}

// saveTextBase saves the text base of a file with an old difference, unless "postraft adopt" has done so. Version 1.11 did not. The
// file must be unchanged on disk, according to HasBaseStamp.
func (t *Tracker) saveTextBase(file *TrackedFile) error {
	if !file.HasOldDifference() || t.store.hasVersion(file.Table, file.TextDigest) {
		return nil
	}
	entries, err := t.Read(file.AdoptedFile)
	if err != nil || entries.Digest().String() != file.TextDigest {
		return nil // An edit of this file will need --repair.
	}
	return t.store.SaveVersion(file.Table, entries.All())
}
