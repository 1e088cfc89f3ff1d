package adoptedfile

// "postraft adopt" writes a raft table into its original file before it lets Postfix read that file again. The agent must not merge that
// version as an edit. It may contain a temporary forward, for example, which a merge would make permanent on all relays.
//
// The agent may be down at that time, and adopt may be killed at any moment. So adopt first creates a marker, an empty file in the agent's
// data directory. The agent skips a version of the original if the marker is newer than the last version that it has processed.

import (
	"errors"
	"io/fs"
	"os"

	"postraft/ops/host/fsutil"
)

// markerName returns the name of a table's marker in the store.
func markerName(table string) string {
	return markerPrefix + table
}

// AnnounceOwnWrite creates the marker which says that the next version of a table's original file is no edit. It does nothing on a host
// without an agent.
func (s Store) AnnounceOwnWrite(table string) error {
	writeNothing := func(*os.File) error { return nil }
	err := s.writeForAgent(markerName(table), writeNothing)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// expectsOwnWrite reports whether a file's marker exists, and is newer than every merged version of the file.
func (s Store) expectsOwnWrite(o Original) bool {
	marker, err := fsutil.StatOf(s.path(markerName(o.Table)))
	return err == nil && marker.Modified > o.newestMergedTime()
}

// forgetOwnWrite removes the marker when a file is migrated again.
func (s Store) forgetOwnWrite(table string) {
	os.Remove(s.path(markerName(table))) // After an error, at worst one edit waits for a repair.
}
