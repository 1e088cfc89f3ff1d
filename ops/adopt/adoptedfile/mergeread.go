package adoptedfile

// A merge needs the text of a file, its database, and the versions that the last merge has saved. This file reads them.
//
// A failed merge is tried again every few seconds, and a table can be large. So the contents of the previous attempt serve as a cache: the
// text and the database are valid while their stats are unchanged, and the saved versions while their digests are.

import (
	"errors"
	"fmt"
	"slices"

	"postraft/fsm/packed"
	"postraft/ops/host/fsutil"
)

var errBeingWritten = errors.New("it is still being written")

// fileContents has the entries of all files that one merge needs.
type fileContents struct {
	stats     Stats // of the text and the database; zero if the next attempt must read them again
	text      *packed.Table
	effective *packed.Table // the entries of the database, or of the text if there is none
	err       error         // why text and effective are nil

	savedDigests      []string // identify the next two fields
	saved             MergeState
	previousEffective *packed.Table // the effective entries at the last merge; nil if they are unknown
}

// hasDatabaseEdit reports whether the database is known to have changed, and to differ from the text.
func (c fileContents) hasDatabaseEdit() bool {
	if c.err != nil || c.previousEffective == nil {
		return false
	}
	return c.effective.Digest() != c.previousEffective.Digest() && c.effective.Digest() != c.text.Digest()
}

// isUnreadable reports whether reading has failed, and will not be tried again until the file changes.
func (c fileContents) isUnreadable() bool {
	return c.err != nil && c.stats != Stats{}
}

// prepareEdit returns the input of the merge of a file that has been read. It fails if the file must be left to an operator.
func prepareEdit(o Original, contents fileContents, request MergeRequest, scope scope) (edit, error) {
	input := o.MergeInput(contents.saved, contents.text)
	input.Table = request.Table.Permanent()
	input.TableType = request.Table.Type
	if err := input.checkMergeable(); err != nil {
		return edit{}, err
	}
	if input.PreviousFile == nil {
		input.PreviousFile = input.Base // The saved text is lost, and the merge base is the closest to it.
	}

	database := databaseVersions{previous: contents.previousEffective, current: contents.effective, isBare: o.Database != ""}
	if database.previous == nil {
		database.previous = database.current // With nothing to compare, the database counts as unchanged.
	}
	history := tableHistory{
		changes:        request.History,
		lastMergeIndex: min(o.LastMerge.Index, request.Table.Version), // A cluster that was formed again has lower indexes.
		now:            request.Now,
	}
	return edit{input: input, database: database, history: history, scope: scope}, nil
}

// readContents returns the present contents of a file. It takes whatever is still valid from cached.
func (t *Tracker) readContents(o Original, cached fileContents) fileContents {
	stats, err := o.currentStats()
	if err != nil {
		return fileContents{err: fmt.Errorf("it cannot be read: %w", err)}
	}
	contents := cached
	if stats != cached.stats {
		contents = t.readTextAndDatabase(o, stats)
	}
	if contents.err == nil && !slices.Equal(contents.savedDigests, o.versionDigests()) {
		contents.savedDigests = o.versionDigests()
		contents.saved = t.store.MergeState(o)
		contents.previousEffective = t.readPreviousEffective(o, contents.saved.Base)
	}
	contents.saved.IsPartlyMerged = o.IsPartlyMerged // This flag can change while the digests stay.
	return contents
}

// readPreviousEffective returns the effective entries of the last merge. They usually equal the merge base, which is then not read twice.
func (t *Tracker) readPreviousEffective(o Original, base *packed.Table) *packed.Table {
	baseDigest := o.Digest
	if o.LastMerge.Digest == baseDigest {
		return base
	}
	return t.store.LastEffective(o)
}

// readTextAndDatabase reads the two files, whose stats have just been taken.
func (t *Tracker) readTextAndDatabase(o Original, stats Stats) fileContents {
	text, err := t.Read(o.AdoptedFile)
	if err != nil {
		return fileContents{stats: stats, err: fmt.Errorf("it cannot be read: %w", err)}
	}
	statAfterRead, _ := fsutil.StatOf(o.Path) // After an error it is zero, and so differs too.
	if statAfterRead != stats.Text {
		return fileContents{err: errBeingWritten}
	}
	hasDatabase := o.IndexedAs != ""
	if !hasDatabase {
		return fileContents{stats: stats, text: text, effective: text}
	}
	effective, err := t.Read(o.database())
	if err != nil {
		return fileContents{stats: stats, err: fmt.Errorf("its indexed file cannot be read: %w", err)}
	}
	return fileContents{stats: stats, text: text, effective: effective}
}

// endsWithNewline reports whether the first size bytes of a file end with a complete line.
func endsWithNewline(path string, size int64) bool {
	file, err := openRegular(path)
	if err != nil {
		return false
	}
	defer file.Close()
	last := make([]byte, 1)
	_, err = file.ReadAt(last, size-1)
	return err == nil && last[0] == '\n'
}
