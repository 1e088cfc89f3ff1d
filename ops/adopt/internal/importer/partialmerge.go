package importer

// Without --repair, adopt must merge new edits of a text file, such as /etc/postfix/virtual, but not its "old difference": the entries on
// which the text and its database already disagreed at the migration. Below, somebody changed desk@ before the migration and forgot
// postmap.
//
// The base holds the entries that count as imported. The previous text is the text at the migration, or at its last merge.
//
//	          base   previous text   text   next base
//	desk@     edda   olaf            olaf   edda        an old difference, which causes a warning
//	press@    -      -               ann    ann         a recent edit, which is merged
//
// A later --repair merges whatever differs between the base and the text. So desk@ must keep its old value in the next base.

import (
	"slices"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/internal/migration/adoptedfile"
)

// addChangesSince plans to merge what has changed since previousText. It warns of the old difference.
func (o *OriginalEdits) addChangesSince(previousText *packed.Table, fullEdit fileEdit, table *fsm.Table) {
	const advice = "if the text is right, repeat the command with --repair; if the raft table is right, correct or rename the text"
	path := fullEdit.original.Path
	if fullEdit.Base == nil {
		o.warnf("%s is not carried over, because it already differed from its database at the migration; %s", path, advice)
		return
	}

	text := fullEdit.File
	recentEdit := fullEdit
	recentEdit.Edit = fullEdit.Since(previousText)
	// recentEdit.File is the base plus the recent edits. Whatever else the text contains or lacks is the old difference.
	oldDifference := adoptedfile.Edit{Base: recentEdit.File, File: text}
	unmergedKeys := affectedKeys(oldDifference, table)
	if len(unmergedKeys) == 0 {
		o.addEdit(recentEdit, table) // The raft table has received the old difference by other means, such as "postraft put".
		return
	}

	if fullEdit.isToBeWatched && onlyAdds(oldDifference, table) {
		o.addEdit(fullEdit, table) // The operator asks to publish the file, and no mail can be lost by that.
		return
	}

	o.warnf("%s already differed from its database at the migration, which is not carried over: %s; %s",
		path, verify.Abridge(unmergedKeys), advice)
	hasRecentEdits := previousText.Digest() != text.Digest()
	if !hasRecentEdits {
		return
	}
	nextBase := fullEdit.BaseAfter(recentEdit.Edit)
	leavesWorkForRepair := nextBase.Digest() != text.Digest()
	if leavesWorkForRepair {
		recentEdit.nextRecord = fileRecord{file: fullEdit.original, base: nextBase, text: text, isPartlyMerged: true}
	}
	o.addEdit(recentEdit, table)
}

// affectedKeys returns the keys that an edit changes, except those for which the raft table already agrees with the file.
func affectedKeys(edit adoptedfile.Edit, table *fsm.Table) []string {
	merge := edit.ApplyTo(table)
	return slices.Concat(merge.Added, merge.Changed, merge.Deleted, merge.Conflicts, merge.Spared)
}

// onlyAdds reports whether an edit would change or delete no entry of a table.
func onlyAdds(edit adoptedfile.Edit, table *fsm.Table) bool {
	return len(affectedKeys(edit, table)) == len(edit.ApplyTo(table).Added)
}
