package importer

// This file merges the recent edits of a text, such as /etc/postfix/virtual, and leaves out its old difference: the entries on which the
// text and its database already disagreed at the migration. The base is what the raft table has received from the file:
//
//	          base   previous text   text   next base
//	desk@     edda   olaf            olaf   edda        an old difference, which causes a warning
//	press@    -      -               ann    ann         a recent edit, which is merged
//
// Invariant: the next base still differs from the text by the old difference, so that a later --repair can merge it.

import (
	"slices"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/internal/migration/adoptedfile"
)

// addChangesSince plans to merge what has changed since previousText, which is nil if it is unknown. It warns of the old difference.
func (o *OriginalEdits) addChangesSince(previousText *packed.Table, whole fileEdit, table *fsm.Table) {
	const advice = "if the text is right, repeat the command with --repair; if the raft table is right, correct or rename the text"
	path := whole.original.Path
	if previousText == nil || whole.Base == nil {
		o.warnf("%s is not carried over, because it already differed from its database at the migration; %s", path, advice)
		return
	}

	text := whole.File
	recent := whole
	recent.Edit = whole.Since(previousText)
	oldDifference := adoptedfile.Edit{Base: recent.File, File: text}
	oldKeys := affectedKeys(oldDifference, table)
	if len(oldKeys) == 0 {
		o.addEdit(recent, table) // The raft table has received the old difference by other means, such as "postraft put".
		return
	}

	o.warnf("%s already differed from its database at the migration, which is not carried over: %s; %s",
		path, verify.Abridge(oldKeys), advice)
	hasRecentEdits := previousText.Digest() != text.Digest()
	if !hasRecentEdits {
		return
	}
	nextBase := whole.BaseAfter(recent.Edit)
	leavesWorkForRepair := nextBase.Digest() != text.Digest()
	if leavesWorkForRepair {
		recent.nextRecord = fileRecord{file: whole.original, base: nextBase, text: text, isPartlyMerged: true}
	}
	o.addEdit(recent, table)
}

// affectedKeys returns the keys of an edit whose new state the raft table lacks.
func affectedKeys(edit adoptedfile.Edit, table *fsm.Table) []string {
	merge := edit.ApplyTo(table)
	return slices.Concat(merge.Added, merge.Changed, merge.Deleted, merge.Conflicts, merge.Spared)
}
