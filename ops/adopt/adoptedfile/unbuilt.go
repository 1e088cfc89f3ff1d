package adoptedfile

// Plain Postfix ignores an edit of /etc/postfix/virtual until postmap(1) has built virtual.db from it, and so does the agent. This file
// notices a text that is "unbuilt" because somebody has forgotten postmap, so that the status can say so.
//
// Some scripts look for their tables in main.cf, and so build nothing after the migration. A new address in an unbuilt text must therefore
// not be rejected, and makes the table stale.

import (
	"slices"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
)

// findUnbuiltChanges sets Status.Unbuilt if running postmap would change the table.
func (e *examination) findUnbuiltChanges() {
	f := e.file
	if e.mayBeUnbuilt() {
		f.Unbuilt, f.UnbuiltHasNewKeys = e.compareTextWithIndexed()
	}
	f.wasUnbuilt = f.Unbuilt != nil
}

// mayBeUnbuilt reports whether the text is worth reading. An ordinary edit ends with postmap, and so leaves the text older than the
// indexed file.
func (e *examination) mayBeUnbuilt() bool {
	f := e.file
	text := e.files.TextStamp
	indexed := e.files.VersionStamp
	isIndexedUnreadable := f.Held != nil && f.Held.Digest == "" // The hold has its own warning.
	isUntouchedSinceMigration := text.Stat == f.Stat            // The migration has already reported how the text differs.
	if f.Layout() != TextAndIndexed || isIndexedUnreadable || isUntouchedSinceMigration {
		return false
	}
	isEditedLater := text.Modified > indexed.Modified
	isCopiedLater := text.Changed > indexed.Changed // rsync keeps the modification time.

	// "postmap -i" makes the indexed file the newer one, and must not end the warning.
	return isEditedLater || isCopiedLater || f.wasUnbuilt
}

// compareTextWithIndexed returns what running postmap would do to the table, or nil if that is nothing. hasNewKeys reports whether the text
// has a key that both the indexed file and the table lack.
func (e *examination) compareTextWithIndexed() (unbuilt *api.UnbuiltText, hasNewKeys bool) {
	text := e.readText()
	indexed := e.indexedEntries()
	if text == nil || indexed == nil {
		if e.files.TextStamp.Modified > e.files.VersionStamp.Modified {
			return &api.UnbuiltText{Command: e.buildCommand()}, false // Only the times suggest an edit.
		}
		return nil, false
	}

	table := e.request.Table
	afterPostmap := filemerge.Merge(filemerge.Input{
		TableType: table.Type,
		HasLists:  e.request.HasLists,
		Base:      indexed,
		Version:   text,
		Table:     table.Permanent(),
		OldText:   e.tracker.store.OldText(e.file.Original),
	})
	changes := filemerge.Compare(table.Type, table.Permanent(), afterPostmap.Entries)
	if changes.IsEmpty() {
		return nil, false
	}
	hasNewKeys = slices.ContainsFunc(changes.Added, func(key string) bool { return !filemerge.ValueOf(indexed, key).Exists })
	return &api.UnbuiltText{KeyChanges: changes.Abridged(), Command: e.buildCommand()}, hasNewKeys
}

// indexedEntries returns the entries of the indexed file, or nil if they are unknown. They are the base, unless this examination has read
// a new version.
func (e *examination) indexedEntries() *packed.Table {
	if read := e.file.cache.version; read.stamp == e.files.VersionStamp {
		return read.entries
	}
	return e.base()
}

// buildCommand returns the command that builds the indexed file from the text.
func (e *examination) buildCommand() string {
	program := "postmap"
	if e.file.Type == dict.TypeAliases {
		program = "postalias"
	}
	return program + " " + tablefile.ShellQuote(e.files.Indexed.String())
}
