// Package dbsettings makes a new password, host or query in Postfix's file for an SQL or LDAP table take effect in the agent.
//
// The agent reads such a table to synchronize a raft table (a source), or to store its answers for an outage (a fallback copy). Postfix's
// file, such as alias.cf, is called the original. The agent has its own settings file, such as alias.cf.postraft, which is called the
// duplicate (source.Duplicate). The two need not be equal, and either may be edited. Each relay watches its own originals:
//
//  1. The Watcher notices that an original was edited. If the agent may not read it, the front end passes it on (watcher.go).
//  2. It merges the edit into the settings in effect, and tests the result on the server (trial.go).
//  3. Only if that works, the Store makes the result the settings in effect, and saves them in the data directory (store.go).
//
// Invariant: an edit of an original never replaces the settings in effect with some that have not worked, and neither does the loss of a
// file. An edit of the duplicate takes effect at once, because the operator has written it for the agent.
//
// A login is the hosts, the account and the password in one of these files.
package dbsettings

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	"postraft/dict/base/private"
	"postraft/ops/source"
)

// storeFile is the name of the Store's file in the data directory. It contains passwords.
const storeFile = "dbsettings.json"

// A Store has the settings in effect. It implements source.Store, and is safe for concurrent use. Only a Watcher makes it write its file,
// so a check of the configuration can use one beside a running agent.
type Store struct {
	path            string
	isFromMigration func(source.Duplicate) bool

	mu      sync.Mutex       // guards the fields below
	entries map[string]entry // by the path of the duplicate; nil until the file has been read
	isDirty bool             // entries differs from the file
}

// An entry has the settings of one duplicate.
type entry struct {
	LastRead source.Version `json:"duplicate"` // the duplicate as it was last read; empty if there has never been one
	Settings source.Version `json:"settings"`  // those in effect
}

// NewStore returns the Store in a data directory, which need not exist yet. isFromMigration reports whether "postraft adopt" has defined
// the source of a duplicate.
func NewStore(dataDir string, isFromMigration func(source.Duplicate) bool) *Store {
	return &Store{path: filepath.Join(dataDir, storeFile), isFromMigration: isFromMigration}
}

// SettingsOf implements source.Store.
func (s *Store) SettingsOf(d source.Duplicate) ([]byte, error) {
	settings, err := s.current(d)
	return settings.Text, err
}

// current returns the settings in effect, after it has applied any edit of the duplicate to them.
func (s *Store) current(d source.Duplicate) (source.Version, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loadLocked()
	known, isKnown := s.entries[d.Path]
	if !isKnown {
		first, err := s.firstEntry(d)
		if err != nil {
			return source.Version{}, err
		}
		s.setLocked(d, first)
		return first.Settings, nil
	}

	latest, err := d.Read()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return known.Settings, nil // The loss of a file does not stop a table that works.
	}
	if err != nil {
		return source.Version{}, err
	}
	if bytes.Equal(latest.Text, known.LastRead.Text) {
		return known.Settings, nil
	}

	// This is a three-way merge: what has changed in the duplicate from LastRead to latest is applied to the settings in effect.
	merged, err := d.MergeDuplicate(known.Settings, known.LastRead, latest)
	if err != nil {
		return source.Version{}, err
	}
	next := entry{LastRead: latest, Settings: latest}
	next.Settings.Text = merged
	s.setLocked(d, next)
	return next.Settings, nil
}

// firstEntry returns the entry for a duplicate that the Store has not seen before.
func (s *Store) firstEntry(d source.Duplicate) (entry, error) {
	latest, err := d.Read()
	if errors.Is(err, fs.ErrNotExist) {
		settings, err := s.settingsWithoutDuplicate(d, err)
		return entry{Settings: settings}, err
	}
	if errors.Is(err, fs.ErrPermission) && s.isFromMigration(d) {
		return entry{}, fmt.Errorf("%w; if the agent may not enter %s, run: postraft adopt --apply --repair", err, filepath.Dir(d.Path))
	}
	return entry{LastRead: latest, Settings: latest}, err
}

func (s *Store) setLocked(d source.Duplicate, e entry) {
	s.entries[d.Path] = e
	s.isDirty = true
}

// settingsWithoutDuplicate returns the first settings for a duplicate whose file is missing. Only a fallback copy that the operator has
// defined by hand needs no such file, and derives its settings from the original. For any other table this is an error, because the file
// may have had what the original lacks: secret_values, or a handwritten query for all entries.
func (s *Store) settingsWithoutDuplicate(d source.Duplicate, missing error) (source.Version, error) {
	if s.isFromMigration(d) {
		return source.Version{}, fmt.Errorf("%w; to restore it, run: postraft adopt --apply --repair", missing)
	}
	table := d.Source(nil) // The settings do not matter for the kind of the table.
	if !table.IsFallback() {
		return source.Version{}, missing
	}
	text, err := d.Derive()
	if err != nil {
		return source.Version{}, err
	}
	return source.Version{Text: text, Modified: time.Now()}, nil
}

// loadLocked reads the file once. If that is missing or damaged, the settings come from the duplicates again.
func (s *Store) loadLocked() {
	if s.entries != nil {
		return
	}
	var entries map[string]entry
	data, err := os.ReadFile(s.path)
	if err != nil || json.Unmarshal(data, &entries) != nil || entries == nil {
		entries = map[string]entry{}
	}
	s.entries = entries
}

// replace puts new settings into effect, unless the previous ones have been replaced meanwhile.
func (s *Store) replace(d source.Duplicate, previous source.Version, text []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known, isKnown := s.entries[d.Path]
	if !isKnown || !bytes.Equal(known.Settings.Text, previous.Text) || bytes.Equal(known.Settings.Text, text) {
		return
	}
	known.Settings = source.Version{Text: text, Modified: time.Now()}
	s.setLocked(d, known)
}

// save forgets the passwords of the duplicates that are no longer in use, and writes the file if anything has changed.
func (s *Store) save(isInUse func(duplicatePath string) bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loadLocked()
	count := len(s.entries)
	maps.DeleteFunc(s.entries, func(path string, _ entry) bool { return !isInUse(path) })
	s.isDirty = s.isDirty || len(s.entries) < count
	if !s.isDirty {
		return nil
	}
	data, err := json.Marshal(s.entries)
	if err != nil {
		return err
	}
	if err := private.WriteFile(s.path, data); err != nil {
		return err
	}
	s.isDirty = false
	return nil
}
