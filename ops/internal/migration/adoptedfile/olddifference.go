package adoptedfile

// This file keeps an unattended "postraft adopt" from merging a stale line. For example, somebody changes desk@ in the text file
// /etc/postfix/virtual, and forgets postmap. The migration imports virtual.db, so the line looks like a new edit, although it may be years
// old.
//
// The "old difference" is the set of entries on which the text and its database disagreed at the migration. Only "adopt --repair" merges
// them, because the operator sees its plan. To tell them from new edits, two earlier versions of the file are saved:
//
//	base        the entries that count as imported, at first those of virtual.db (Original.Digest)
//	text base   the text at the migration, or at its last merge (Original.TextDigest)
//
// A run without --repair merges only the changes from the text base to the current text:
//
//	            base   text base   text now   base after the run
//	desk@       edda   olaf        olaf       edda                 old difference: not merged
//	workshop@   tove   -           -          tove                 old difference: not merged
//	press@      -      -           ann        ann                  new edit: merged

import (
	"iter"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// HasOldDifference reports whether the text base is known to differ from the base.
func (o Original) HasOldDifference() bool {
	return o.TextDigest != "" && o.TextDigest != o.Digest
}

// HasBaseStamp reports whether the file still has the size and the modification time that were recorded with its base.
func (o Original) HasBaseStamp() bool {
	current, err := StampOf(o.Path)
	return err == nil && current == o.Stamp
}

// HasBaseSize is like HasBaseStamp, but ignores the modification time.
func (o Original) HasBaseSize() bool {
	current, err := StampOf(o.Path)
	return err == nil && current.Size == o.Size
}

// EditOf returns the edit from the base (Edit.Base) to the current entries of a file (Edit.File). The edit includes any old difference.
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

// Since returns an edit with only the changes that were made since textBase. In the example above, the edit adds press@ to the base.
//
// e.Base must not be nil. The file must have a database, which rules out pattern tables.
func (e Edit) Since(textBase *packed.Table) Edit {
	recentEdit := Edit{Base: textBase, File: e.File}
	looksReplaced := recentEdit.replacesBase(dict.TypeHash) // The text has lost most of its keys.
	return Edit{
		Base:          e.Base,
		File:          withChanges(e.Base, fsm.Diff(textBase, e.File)),
		IsReplacement: e.IsReplacement || looksReplaced,
	}
}

// withChanges returns a table to which the changes have been applied.
func withChanges(table *packed.Table, changes iter.Seq[fsm.Change]) *packed.Table {
	editor := table.Edit()
	for change := range changes {
		if change.New == nil {
			editor.Delete(change.Key)
		} else {
			editor.Put(change.Key, change.New)
		}
	}
	return editor.Table()
}

// BaseAfter returns the base to record once merged, the result of e.Since, has been applied. See the last column of the example above.
func (e Edit) BaseAfter(merged Edit) *packed.Table {
	wasReplaced := merged.IsReplacement || e.replacesBase(dict.TypeHash)
	if !wasReplaced {
		return merged.File
	}

	// The text was replaced, for example by a package's default file. A later --repair may add its new keys, but must not change or delete
	// any. A repair merges whatever differs from the base, so the new base is a copy of the text that lacks only the unmerged new keys.
	base := e.File.Edit()
	for change := range fsm.Diff(merged.File, e.File) {
		if change.Old == nil {
			base.Delete(change.Key)
		}
	}
	return base.Table()
}

// saveTextBase saves the text base of a file with an old difference if it is missing, as after a migration by version 1.11. The caller must
// have checked HasBaseStamp.
func (t *Tracker) saveTextBase(file *TrackedFile) error {
	if !file.HasOldDifference() || t.store.hasVersion(file.Table, file.TextDigest) {
		return nil
	}
	entries, err := t.Read(file.AdoptedFile)
	if err != nil || entries.Digest().String() != file.TextDigest {
		return nil // The file has just been edited; see losttextbase.go.
	}
	return t.store.SaveVersion(file.Table, entries.All())
}
