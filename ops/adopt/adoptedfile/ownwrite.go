package adoptedfile

// "postraft adopt" writes a raft table into its original file before it lets Postfix read that file again. That version is no edit. It may
// contain a temporary forward, for example, which a merge would make permanent on all relays.
//
// The agent may be down at that time, and adopt may be killed at any moment. So adopt first leaves an empty file in the agent's data
// directory. While that file is newer than every merged version of the original, the agent merges nothing of the next version.

import (
	"errors"
	"io/fs"
	"os"

	"postraft/ops/host/fsutil"
)

// AnnounceOwnWrite records that the next version of a table's original file is no edit. It does nothing on a host without an agent.
func (s Store) AnnounceOwnWrite(table string) error {
	err := s.writeForAgent(writtenPrefix+table, func(*os.File) error { return nil })
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// expectsOwnWrite reports whether AnnounceOwnWrite has been called since the last merged version of a file was written.
func (s Store) expectsOwnWrite(o Original) bool {
	announcement, err := fsutil.StatOf(s.path(writtenPrefix + o.Table))
	return err == nil && announcement.Modified > o.newestMergedTime()
}

// forgetOwnWrite removes the announcement when a file is migrated again.
func (s Store) forgetOwnWrite(table string) {
	os.Remove(s.path(writtenPrefix + table)) // After an error, at worst one edit waits for a repair.
}
