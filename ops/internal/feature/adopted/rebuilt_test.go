package adopted

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/api"
)

// An indexedSite is a trackedSite whose file has a database. That is a text file too, so that these tests need no Postfix.
type indexedSite struct {
	*trackedSite
	clock     time.Time // advances with each write, so that no test depends on the resolution of file times
	isPrivate bool      // the agent can read neither file
	reads     int
}

// newIndexedSite returns a site that has just been migrated: its table has the entries of its database.
func newIndexedSite(t *testing.T, prepare func(*indexedSite)) *indexedSite {
	s := &indexedSite{
		trackedSite: &trackedSite{t: t, path: filepath.Join(t.TempDir(), "virtual")},
		clock:       time.Unix(1_700_000_000, 0),
	}
	prepare(s)
	imported, err := ReadEntries(api.AdoptedFile{Path: s.path + ".db", Type: dict.TypeHash})
	if err != nil {
		t.Fatal(err)
	}
	var entries []string
	for key, value := range imported.All() {
		entries = append(entries, string(key)+"="+string(value))
	}
	s.setTable(strings.Join(entries, " "))
	s.restart()
	if err := s.tracker.track(api.AdoptedFile{Table: "t", Path: s.path, Type: dict.TypeHash, Digest: imported.Digest().String()}); err != nil {
		t.Fatal(err)
	}
	s.tracker.setDatabase("t", dict.Name{Type: "hash", Map: s.path})
	return s
}

func (s *indexedSite) restart() {
	s.trackedSite.restart()
	s.tracker.setDatabase("t", dict.Name{Type: "hash", Map: s.path})
	s.tracker.read = func(file api.AdoptedFile) (*packed.Table, error) {
		s.reads++
		if s.isPrivate {
			return nil, os.ErrPermission
		}
		if file.Database != "" {
			file = api.AdoptedFile{Path: s.path + ".db", Type: dict.TypeHash}
		}
		return ReadEntries(file)
	}
}

// writeFile writes the text if suffix is empty, and otherwise the database.
func (s *indexedSite) writeFile(suffix, text string) {
	s.clock = s.clock.Add(time.Second)
	if err := os.WriteFile(s.path+suffix, []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
	if err := os.Chtimes(s.path+suffix, s.clock, s.clock); err != nil {
		s.t.Fatal(err)
	}
}

func (s *indexedSite) postmap() {
	text, err := os.ReadFile(s.path)
	if err != nil {
		s.t.Fatal(err)
	}
	s.writeFile(".db", string(text))
}

func withNewerText(s *indexedSite) {
	s.writeFile(".db", "a 1\nc 3\n")
	s.writeFile("", "a 1\nb 2\nc 3\n")
}

func withOlderText(s *indexedSite) {
	s.writeFile("", "a 1\nc 3\n")
	s.writeFile(".db", "a 1\nb 2\nc 3\n")
}

// TestTracker_ForgottenPostmap ensures that a line which the database lacked at the migration is reported from the next postmap on, even
// across a restart, and only until the table has it.
func TestTracker_ForgottenPostmap(t *testing.T) {
	s := newIndexedSite(t, withNewerText)
	s.expect("after the migration", "")
	s.postmap()
	s.expect("after postmap", "only after the migration, and postmap does not update the table (1 added, 0 changed, 0 deleted)")
	s.restart()
	s.expect("after a restart", "1 added")

	s.setTable("a=1 b=2 c=3")
	s.expect("after the repair", "")
	s.setTable("a=1 c=3")
	s.postmap()
	s.expect("after a deletion from the table, and another postmap", "")
	s.writeFile("", "a 1\nb 2\nc 3\nd 4\n")
	s.expect("after a later edit", "edited after the migration, and postmap does not update the table (1 added")
}

// TestTracker_PostmapBeforeFirstCheck ensures that a rebuild is found without an earlier version of the database, as after an upgrade.
func TestTracker_PostmapBeforeFirstCheck(t *testing.T) {
	s := newIndexedSite(t, withNewerText)
	s.postmap()
	s.expect("after postmap", "1 added")
}

// TestTracker_OlderText ensures that the entries which only the database has count as deleted only once it is rebuilt from the text.
func TestTracker_OlderText(t *testing.T) {
	s := newIndexedSite(t, withOlderText)
	s.expect("after the migration", "")
	s.writeFile(".db", "a 1\nb 2\nc 3\n")
	s.expect("after a restore of the same database", "")
	s.writeFile(".db", "a 1\nb 2\nc 3\nd 4\n")
	s.expect("after postmap -i", "")
	s.postmap()
	s.expect("after postmap", "(0 added, 0 changed, 1 deleted)")
}

// TestTracker_BaseFromDatabase ensures that a relay whose files were outdated does not restore an entry that the cluster has deleted.
func TestTracker_BaseFromDatabase(t *testing.T) {
	s := newIndexedSite(t, withNewerText)
	s.setTable("a=1")
	s.expect("after the migration", "")
	s.postmap()
	s.expect("after postmap", "(1 added, 0 changed, 0 deleted)")
}

// TestTracker_PostmapOnHealthySite ensures that postmap alone raises no alarm, and that files are not read while they are unchanged.
func TestTracker_PostmapOnHealthySite(t *testing.T) {
	s := newIndexedSite(t, func(s *indexedSite) {
		s.writeFile("", "a 1\nb 2\n")
		s.postmap()
	})
	s.expect("after the migration", "")
	s.setTable("a=9")
	s.postmap()
	s.expect("after a change of the table, and postmap", "")

	s.reads = 0
	s.restart()
	s.expect("after a restart", "")
	if s.reads > 0 {
		t.Errorf("unchanged files were read %d times", s.reads)
	}
}

// TestTracker_PostmapOnPrivateFiles ensures that files which the agent cannot read are reported only if postmap was overdue.
func TestTracker_PostmapOnPrivateFiles(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(*indexedSite)
		want    string
	}{
		"newer text": {prepare: withNewerText, want: "cannot read"},
		"older text": {prepare: withOlderText},
	} {
		s := newIndexedSite(t, test.prepare)
		s.isPrivate = true
		s.expect(name+", after the migration", "")
		s.postmap()
		s.expect(name+", after postmap", test.want)
	}
}
