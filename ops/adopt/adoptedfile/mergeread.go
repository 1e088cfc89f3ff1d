package adoptedfile

// When somebody edits a migrated file, the agent merges the edit into the raft table. This file reads what that merge needs:
//
//	text       /etc/postfix/virtual
//	database   /etc/postfix/virtual.db, which postmap(1) builds from the text, and which Postfix reads
//	previous   the copies that the agent has saved at the last merge, which show what has changed since
//
// A failed merge is tried again every few seconds, and a table can be large. So the caller passes the result of its last attempt, and
// only what has changed is read again.

import (
	"errors"
	"fmt"
	"slices"

	"postraft/fsm/packed"
	"postraft/ops/host/fsutil"
)

var errBeingWritten = errors.New("it is still being written")

// fileContents is the result of one attempt to read the files. Either err is set, or text and database are.
type fileContents struct {
	// stats has the sizes and modification times of the text and the database. While they stay the same, this result is reused, even if it
	// is an error. So stats is zero after an error that may pass by itself.
	stats Stats
	err   error

	text     *packed.Table
	database *packed.Table // the same as text for a type without a database, such as cidr
	previous savedCopies
}

// savedCopies has the versions of a file that the agent has saved at the last merge.
type savedCopies struct {
	digests    []string      // identify the saved files; while they stay the same, the copies are reused
	mergeState MergeState    // the text, and the merge base: those entries that have reached the raft table
	database   *packed.Table // nil if it is unknown
}

// hasDatabaseEdit reports whether somebody has changed the database directly, as "postmap -i" does. It is false if that is not known.
func (c fileContents) hasDatabaseEdit() bool {
	if c.err != nil || c.previous.database == nil {
		return false
	}
	digest := c.database.Digest()
	return digest != c.previous.database.Digest() && digest != c.text.Digest()
}

// isUnreadable reports whether reading has failed, and will not be tried again until the file changes.
func (c fileContents) isUnreadable() bool {
	return c.err != nil && c.stats != Stats{}
}

// readContents returns the present contents of a file. cached is the result of the last attempt, or zero.
func (t *Tracker) readContents(file Original, cached fileContents) fileContents {
	stats, err := file.currentStats()
	if err != nil {
		return fileContents{err: fmt.Errorf("it cannot be read: %w", err)}
	}
	contents := cached
	if stats != cached.stats {
		contents = t.readTextAndDatabase(file, stats)
	}
	if contents.err == nil && !slices.Equal(contents.previous.digests, file.versionDigests()) {
		contents.previous = t.readSavedCopies(file)
	}
	contents.previous.mergeState.IsPartlyMerged = file.IsPartlyMerged // No digest covers this flag, so it is never taken from the cache.
	return contents
}

// readTextAndDatabase reads the two files, whose stats have just been taken.
func (t *Tracker) readTextAndDatabase(file Original, stats Stats) fileContents {
	text, err := t.Read(file.AdoptedFile)
	if err != nil {
		return fileContents{stats: stats, err: fmt.Errorf("it cannot be read: %w", err)}
	}
	statAfterRead, _ := fsutil.StatOf(file.Path) // After an error it is zero, and so differs too.
	if statAfterRead != stats.Text {
		return fileContents{err: errBeingWritten}
	}

	hasDatabase := file.IndexedAs != "" // IndexedAs is the name of the database, such as hash:/etc/postfix/virtual.
	if !hasDatabase {
		return fileContents{stats: stats, text: text, database: text}
	}
	database, err := t.Read(file.database())
	if err != nil {
		return fileContents{stats: stats, err: fmt.Errorf("its indexed file cannot be read: %w", err)}
	}
	return fileContents{stats: stats, text: text, database: database}
}

// readSavedCopies reads the versions of the last merge from the agent's data directory.
func (t *Tracker) readSavedCopies(file Original) savedCopies {
	copies := savedCopies{digests: file.versionDigests(), mergeState: t.store.MergeState(file)}
	baseDigest := file.Digest
	databaseDigest := file.LastMerge.Digest
	if databaseDigest == baseDigest {
		copies.database = copies.mergeState.Base // This is the usual case, and saves reading the same entries twice.
	} else {
		copies.database = t.store.LastEffective(file)
	}
	return copies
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
