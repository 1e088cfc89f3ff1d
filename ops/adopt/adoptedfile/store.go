package adoptedfile

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"postraft/dict/base/private"
)

// A Store is the agent's data directory, in which it keeps what it has learned about the migrations on its host. Only the agent
// changes a file there. "postraft adopt" reads the files directly, because it also needs them while the agent is down, and it adds
// versions (see versions.go). The empty Store has no files.
type Store string

// The files of a Store.
const (
	originalsFile = "adopted.json"
	instancesFile = "adopted.instances"
	versionPrefix = "adopted-" // is followed by the name of a table
	watchedPrefix = "watched-" // likewise
	markerPrefix  = "written-" // likewise; see ownwrite.go
)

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

// Instances returns the configuration directories of the Postfix instances that were migrated when the agent last looked. The agent
// finds most instances without this list, so one that cannot be read counts as empty.
func (s Store) Instances() []string {
	data, _ := s.read(instancesFile)
	return strings.FieldsFunc(string(data), func(r rune) bool { return r == '\n' })
}

func (s Store) SaveInstances(dirs []string) error {
	return private.WriteFile(s.path(instancesFile), []byte(strings.Join(dirs, "\n")+"\n"))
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
