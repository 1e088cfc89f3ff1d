package importer

// The stored state of a relay may have nothing about a text that the agent may not read, such as one with passwords. If that text differs
// from its database today, somebody may have edited it, or it may have differed for years. Merging the latter would delete valid entries.
// So:
//
//   - A file that still has the size and the time of its migration is saved as the previous version now.
//   - Any other file is merged only if its size has changed, or postmap has been run. Otherwise it may merely have been copied.

import (
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/host/fsutil"
)

// isPreviousVersionUnknown reports whether a text may have differed from its database at the migration, and no digest of it was saved.
func isPreviousVersionUnknown(original adoptedfile.Original) bool {
	hasDatabase := original.IndexedAs != ""
	return hasDatabase && original.TextDigest == ""
}

// isUnknownButUntouched reports whether the previous version is unknown, and the file has not changed since its migration.
func isUnknownButUntouched(original adoptedfile.Original) bool {
	current, err := fsutil.StatOf(original.Path)
	return isPreviousVersionUnknown(original) && err == nil && current == original.Stat
}

// saveUntouchedText plans to save an untouched text as the previous version, if that is unknown.
func (o *OriginalEdits) saveUntouchedText(original adoptedfile.Original) {
	if !isUnknownButUntouched(original) {
		return
	}
	text, err := adoptedfile.ReadEntries(original.AdoptedFile)
	if err != nil {
		return // The error matters only once the file is edited, and is then reported.
	}
	o.pendingRecords = append(o.pendingRecords, fileRecord{file: original.AdoptedFile, saved: adoptedfile.MergeState{PreviousFile: text}})
}

// mayBeOnlyTouched reports whether a text differs from the imported entries, although nothing proves that somebody has edited it.
func mayBeOnlyTouched(original adoptedfile.Original, text *packed.Table) bool {
	if !isPreviousVersionUnknown(original) || original.WasRebuilt || text.Digest().String() == original.Digest {
		return false
	}
	current, _ := fsutil.StatOf(original.Path) // The file has just been read.
	return current.Size == original.Size || original.Stat == fsutil.Stat{}
}
