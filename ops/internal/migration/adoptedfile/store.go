package adoptedfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"postraft/dict/private"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
)

// A Store is the agent's data directory, in which it keeps what it has learned about the migrations on its host. Only the agent
// changes a file there. "postraft adopt" reads the files directly, because it also needs them while the agent is down, and it adds
// versions (see versions.go). The empty Store has no files.
type Store string

// The files of a Store.
const (
	originalsFile = "adopted.json"
	instancesFile = "adopted.instances"
	basePrefix    = "adopted-" // is followed by the name of a table
	watchedPrefix = "watched-" // likewise
)

// An Original is the file from which a table was migrated. Its digest and stamp describe the base: the last version whose edits
// the table has taken over.
type Original struct {
	api.AdoptedFile
	Stamp

	IsEdited  bool `json:"edited,omitempty"`  // the file has an edit that the table lacks
	IsRetired bool `json:"retired,omitempty"` // Postfix reads the file again, on purpose

	// Permissions are those that the files had when the agent last saw them; see permissions.go. Version 1.11 does not keep them.
	Permissions TablePermissions `json:"permissions,omitzero"`

	// WasRemoved is true if the file has been missing since its base was made. A file in its place is then no edit of that base.
	WasRemoved bool `json:"removed,omitempty"`

	// WasRebuilt is true if the file already differed from its base at the migration, and postmap has since built the database from it. The
	// file then counts as edited, although it has the stamp of its base. DatabaseStamp is the version of that database at the last check.
	WasRebuilt    bool  `json:"rebuilt,omitempty"`
	DatabaseStamp Stamp `json:"database_stamp,omitzero"`

	// IndexedAs is the Postfix table that postmap builds from the file, such as hash:/etc/postfix/virtual. It is empty if there is none, or
	// if no record has named it.
	IndexedAs string `json:"indexed_as,omitempty"`

	// EmptiedStamp is the version of the file whose loss of all entries the operator has acknowledged. It is zero if there is none.
	EmptiedStamp Stamp `json:"emptied_stamp,omitzero"`
}

// A Stamp identifies a version of a file without reading it.
type Stamp struct {
	Size     int64 `json:"size"`
	Modified int64 `json:"modified"` // in nanoseconds since 1970
}

func (s Store) path(name string) string {
	return filepath.Join(string(s), name)
}

func (s Store) read(name string) ([]byte, error) {
	if s == "" {
		return nil, fs.ErrNotExist
	}
	return os.ReadFile(s.path(name))
}

// Originals returns the files that the agent tracks, sorted by table.
func (s Store) Originals() ([]Original, error) {
	data, err := s.read(originalsFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var originals []Original
	if err := json.Unmarshal(data, &originals); err != nil {
		return nil, err
	}
	return originals, nil
}

func (s Store) saveOriginals(originals []Original) error {
	data, err := json.Marshal(originals)
	if err != nil {
		return err
	}
	return private.WriteFile(s.path(originalsFile), data)
}

// Instances returns the configuration directories of the Postfix instances that were migrated when the agent last looked. The agent
// finds most instances without this list, so one that cannot be read counts as empty.
func (s Store) Instances() []string {
	data, _ := s.read(instancesFile)
	return strings.FieldsFunc(string(data), func(r rune) bool { return r == '\n' })
}

func (s Store) SaveInstances(dirs []string) error {
	return private.WriteFile(s.path(instancesFile), []byte(strings.Join(dirs, "\n")+"\n"))
}

// Base returns the entries of the base of a file, or nil if they are missing, damaged or of another version. A file that was removed has
// no base either.
func (s Store) Base(o Original) *packed.Table {
	if o.WasRemoved {
		return nil
	}
	return s.version(o.Table, o.Digest)
}

// ImportedDigestPath returns the file in which the watcher of a table keeps the digest of the entries that it has imported last.
func (s Store) ImportedDigestPath(table string) string {
	return s.path(watchedPrefix + table)
}

// ImportedDigest returns the content of ImportedDigestPath, or "" if it cannot be read.
func (s Store) ImportedDigest(table string) string {
	digest, _ := s.read(watchedPrefix + table)
	return string(digest)
}

func (s Store) hasBase(table string) bool {
	_, err := os.Stat(s.path(basePrefix + table))
	return err == nil
}

func (s Store) saveBase(table string, base *packed.Table) error {
	var data bytes.Buffer
	if err := fsm.WriteChanges(&data, fsm.Additions(base.All())); err != nil {
		return err
	}
	return private.WriteFile(s.path(basePrefix+table), data.Bytes())
}
