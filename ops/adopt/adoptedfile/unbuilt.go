package adoptedfile

// The text of an indexed file gives no values: as with plain Postfix, an edit has no effect until somebody runs postmap(1). This file
// notices that they have forgotten that.
//
// Some scripts look for their tables in main.cf, and so build nothing after the migration. A new address in such a text must not be
// rejected, so it makes the table stale.

import (
	"fmt"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
)

// A textCache has the entries of one version of a text.
type textCache struct {
	stamp   fsutil.Stamp
	entries *packed.Table // nil if they cannot be read

	// wasUnbuilt keeps the warning if "postmap -i" makes the indexed file the newer one.
	wasUnbuilt bool
}

// examineText sets Status.Unbuilt. It reads the text only if that is newer than the indexed file.
func (t *Tracker) examineText(f *TrackedFile, request Request, files Files) {
	if f.IndexedAs == "" || f.Held != nil && f.Held.Digest == "" {
		return
	}
	isWrittenLater := files.Text.Modified > files.Version.Modified
	isCopiedLater := files.Text.Changed > files.Version.Changed // rsync keeps the modification time.
	mayBeUnbuilt := files.Text.Stat != f.Stat && (isWrittenLater || isCopiedLater || f.lastText.wasUnbuilt)
	if mayBeUnbuilt {
		f.compareText(request, files, t.store.OldText(f.Original), t.presentVersion(f, request, files))
	}
	f.lastText.wasUnbuilt = f.Unbuilt != nil
}

// presentVersion returns the entries of the indexed file, or nil if they are unknown.
func (t *Tracker) presentVersion(f *TrackedFile, request Request, files Files) *packed.Table {
	if f.lastRead.stamp == files.Version {
		return f.lastRead.version
	}
	return t.baseOf(f, request.Table)
}

// compareText sets Status.Unbuilt if postmap would change the table.
func (f *TrackedFile) compareText(request Request, files Files, oldText, version *packed.Table) {
	text := f.readText(request.Reader, files)
	if text == nil || version == nil {
		if files.Text.Modified > files.Version.Modified {
			f.Unbuilt = &api.UnbuiltText{Command: f.buildCommand(files)}
		}
		return
	}
	table := request.Table.Permanent()
	afterPostmap := filemerge.Merge(filemerge.Input{
		TableType: request.Table.Type,
		HasLists:  request.HasLists,
		Base:      version,
		Version:   text,
		Table:     table,
		OldText:   oldText,
	})
	changes := filemerge.Compare(request.Table.Type, table, afterPostmap.Entries)
	if changes.IsEmpty() {
		return
	}
	f.Unbuilt = &api.UnbuiltText{KeyChanges: changes.Abridged(), Command: f.buildCommand(files)}
	for _, key := range changes.Added {
		if !filemerge.ValueOf(version, key).Exists {
			f.UnbuiltHasNewKeys = true
		}
	}
}

// readText returns the entries of the text, or nil if there is none or it cannot be read.
func (f *TrackedFile) readText(reader Reader, files Files) *packed.Table {
	if f.lastText.stamp != files.Text {
		f.lastText.stamp = files.Text
		f.lastText.entries, _ = reader.readText(f.AdoptedFile)
	}
	return f.lastText.entries
}

// buildCommand returns the command that builds the indexed file from the text.
func (f *TrackedFile) buildCommand(files Files) string {
	program := "postmap"
	if f.Type == dict.TypeAliases {
		program = "postalias"
	}
	return program + " " + tablefile.ShellQuote(files.Indexed.String())
}

// remedyByPostmap returns the advice to build the indexed file again, or "" if there is no text to build it from.
func (f *TrackedFile) remedyByPostmap(files Files) string {
	if f.IndexedAs == "" {
		return ""
	}
	return fmt.Sprintf(`make the text right, and run "%s"`, f.buildCommand(files))
}
