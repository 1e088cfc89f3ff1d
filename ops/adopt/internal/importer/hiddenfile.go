package importer

// "postraft adopt" merges the edits of a migrated file into the table that has replaced it. It must skip an edit that somebody has already
// made in the table by hand, even if the table has changed again since. For example:
//
//	Monday    Ann leaves. Somebody deletes her line from the file, sees no effect, and deletes her from the table too.
//	Friday    Ann returns, and is added to the table again.
//	Sunday    The merge finds that the file has lost her line. Deleting her from the table again would bounce her mail.
//
// Normally the postraft daemon notices on Monday that the file and the table agree. It cannot if the file is hidden from it, in a directory
// that only root may enter. For such a file, the merge gets the same knowledge from the history of the table.

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/client"
	"postraft/ops/tables"
)

// An editedFile is a file whose edits have not been merged yet.
type editedFile struct {
	path   string
	before *packed.Table // its entries at the last merge
	after  *packed.Table // its entries now
}

// editsAlreadyApplied returns the edited keys for which the table has had the file's new value at some time since the file was written.
// It leaves out a key that still has that value, because a merge would not change it anyway.
func editsAlreadyApplied(ctx context.Context, daemon *client.Client, table string, file editedFile) ([]string, error) {
	if file.before.Digest() == file.after.Digest() {
		return nil, nil
	}
	writtenAt, err := changeTime(file.path)
	if err != nil {
		return nil, err
	}
	history, err := daemon.Changes(ctx, tables.Filter{Table: table, ExpandRestores: true})
	if err != nil {
		return nil, fmt.Errorf("read the history of the raft table %s: %w", table, err)
	}

	var keys []string
	for _, change := range history {
		if change.Time.After(writtenAt) && overwritesEdit(change, file) {
			keys = append(keys, string(change.Key))
		}
	}
	return keys, nil
}

// overwritesEdit reports whether the table had an edit of the file just before a change. In the example, that is Friday's change: it finds
// Ann missing from the table, as she is from the file.
func overwritesEdit(change fsm.TableRecord, file editedFile) bool {
	if change.Whole {
		return false // A change of the whole table, such as an import, does not record the values of single keys.
	}
	// The value of a missing key is nil, so a deletion is compared like any other edit.
	oldInFile, _ := file.before.Get(change.Key)
	newInFile, _ := file.after.Get(change.Key)
	oldInTable := change.OldItem().Permanent.Value

	isEdited := !bytes.Equal(oldInFile, newInFile)
	return isEdited && bytes.Equal(oldInTable, newInFile)
}

// changeTime returns the ctime of a file. The modification time would not do, because tools such as rsync set it to a time in the past.
func changeTime(path string) (time.Time, error) {
	var stat unix.Stat_t
	if err := unix.Stat(path, &stat); err != nil {
		return time.Time{}, fmt.Errorf("examine %s: %w", path, err)
	}
	return time.Unix(stat.Ctim.Unix()), nil
}
