package adoptedfile

// "postraft adopt" writes a raft table into its original file before it lets Postfix read that file again. The agent must not merge that
// version as an edit. It may contain a temporary forward, for example, which a merge would make permanent on all relays.
//
// The agent may be down at that time, and adopt may be killed at any moment. So adopt first creates a marker, an empty file in the agent's
// data directory. The first version after the marker becomes the base without a merge. It may be somebody's edit after all, if adopt was
// killed before its write, so the operator is told the keys.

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

// HasOwnWrite reports whether "postraft adopt" has begun to write the original file of a table since its migration.
func (s Store) HasOwnWrite(table string) bool {
	_, err := s.read(markerName(table))
	return err == nil
}

// isOwnWrite reports whether the marker of a file was created between its base and its present version.
func (s Store) isOwnWrite(o Original, files Files) bool {
	marker, err := fsutil.StatOf(s.path(markerName(o.Table)))
	return err == nil && o.BaseStamp.Changed < marker.Modified && marker.Modified <= files.VersionStamp.Changed
}

// forgetOwnWrite removes the marker when a file gets a base in another way.
func (s Store) forgetOwnWrite(table string) {
	os.Remove(s.path(markerName(table))) // After an error, at worst one edit is left out, and reported.
}

// forgetOwnWriteBefore removes a marker that is older than a version which the agent has seen, and so has served its purpose.
func (s Store) forgetOwnWriteBefore(table string, seen SeenStats) {
	marker, err := fsutil.StatOf(s.path(markerName(table)))
	if err == nil && marker.Modified <= max(seen.Text.Modified, seen.Database.Modified) {
		s.forgetOwnWrite(table)
	}
}
