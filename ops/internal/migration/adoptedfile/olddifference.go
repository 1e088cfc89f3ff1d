package adoptedfile

// A migration imports the database of a table, such as virtual.db, because Postfix has used that. Edits are read from the text, such as
// /etc/postfix/virtual. What the two disagreed on at the migration is the old difference. Nobody can tell which side of it is right:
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

// Since returns the part of an edit that was made since the text base. The File of the result is the base with only those changes. The
// edit must have a base, and must not be that of a pattern table, which has no database.
func (e Edit) Since(textBase *packed.Table) Edit {
	changed := e.Base.Edit()
	for change := range fsm.Diff(textBase, e.File) {
		if change.New == nil {
			changed.Delete(change.Key)
		} else {
			changed.Put(change.Key, change.New)
		}
	}
	ofText := Edit{Base: textBase, File: e.File}
	return Edit{
		Base:          e.Base,
		File:          changed.Table(),
		IsReplacement: e.IsReplacement || ofText.replacesBase(dict.TypeHash),
	}
}

// BaseAfter returns the next base once a result of Since has been merged. It differs from the text in what a repair may still apply.
func (e Edit) BaseAfter(merged Edit) *packed.Table {
	if !merged.IsReplacement && !e.replacesBase(dict.TypeHash) {
		return merged.File
	}

	// A replaced text may only add entries. Its other differences are dropped, or a repair would later take them for an ordinary edit.
	base := e.File.Edit()
	for change := range fsm.Diff(merged.File, e.File) {
		if change.Old == nil {
			base.Delete(change.Key)
		}
	}
	return base.Table()
}

// saveTextBase saves the text base of a file with an old difference, unless "postraft adopt" has done so. Earlier releases have not. The
// caller has checked that the file has its base stamp.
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
