package adoptedfile

// The agent merges an edited file into its raft table unattended. This file recognizes the files that it must leave to an operator. An
// example is /etc/aliases after a package has replaced it by its default: a merge would delete all aliases of the site.
//
// MayMerge is a quick test, which does not read the entries. checkMergeable judges the entries.

import (
	"errors"

	"postraft/ops/host/fsutil"
)

// These errors complete the sentence "The agent does not merge the file, because ...".
var (
	errReplaced    = errors.New("it seems to be another file, such as the default of a package")
	errUnknownBase = errors.New("the entries of its last merge are unknown")
)

// MayMerge reports whether a new version of a file could change its table. It reads no entries, and is safe for concurrent use.
func (t *Tracker) MayMerge(o Original) bool {
	if CheckReadable(o.Path) != nil || t.CheckWriters(o.paths()...) != nil || t.store.expectsOwnWrite(o) {
		return false
	}
	if o.LastMerge.isKnown() {
		return true
	}

	// Without an earlier merge, a changed database cannot be recognized, so only a changed text counts.
	textStat, _ := fsutil.StatOf(o.Path) // CheckReadable has just opened the file.
	return textStat != o.Stat
}

// paths returns the path of the text, and each path that its database may have.
func (o Original) paths() []string {
	return append([]string{o.Path}, databaseFiles(o.IndexedAs)...)
}

// checkMergeable returns an error if the agent must merge nothing of a file.
func (f MergeInput) checkMergeable() error {
	if f.Base == nil {
		return errUnknownBase
	}
	f.MergeState = startingState(f)
	if !f.isFileEdited() {
		return nil
	}
	if f.isFileEmptied() || f.isFileReplaced() {
		return errReplaced
	}
	return nil
}

// isFileEmptied reports whether a file has lost all its entries, although the table still has some of them.
func (f MergeInput) isFileEmptied() bool {
	isEmpty := keysOf(f.TableType, f.File).Len() == 0
	return isEmpty && len(keysDeletedOnlyFromFile(f)) > 0
}
