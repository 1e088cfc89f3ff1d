package adoptedfile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
)

// A trackedSite is one original file, its table, and their tracker.
type trackedSite struct {
	t         *testing.T
	tracker   *Tracker
	path      string
	table     *fsm.Table
	version   uint64
	isManaged bool
}

func newTrackedSite(t *testing.T) *trackedSite {
	s := &trackedSite{t: t, path: filepath.Join(t.TempDir(), "mailing lists")}
	s.restart()
	s.write("a: 1\n")
	s.setTable("a=1")
	return s
}

func (s *trackedSite) restart() {
	var err error
	s.tracker, err = OpenTracker(Store(filepath.Dir(s.path)), func(string) *fsm.Table { return s.table })
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *trackedSite) write(text string) {
	if err := os.WriteFile(s.path, []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

func (s *trackedSite) setTable(entries string) {
	s.version++
	s.table = fsm.DraftTable(pairs(entries), dict.TypeHash, dict.Settings{})
	s.table.Version = s.version
}

// wantWarning fails unless the finding about the file contains a text, or there is none and the text is empty. It returns the finding.
func (s *trackedSite) wantWarning(when, want string) string {
	s.t.Helper()
	if err := s.tracker.Check(func(api.AdoptedFile) bool { return s.isManaged }); err != nil {
		s.t.Fatal(err)
	}
	got := ""
	if f := s.tracker.Files["t"]; f.IsEdited {
		found := f.Report("postraft adopt --apply --repair")
		got = found.Details + found.Advice
	}
	if (got == "") != (want == "") || !strings.Contains(got, want) {
		s.t.Errorf("%s: %q, want %q", when, got, want)
	}
	return got
}

// TestTracker ensures that a warning lasts exactly as long as a file has an edit that its table lacks, even across a restart, and that
// it suggests watch_file only if that deletes nothing.
func TestTracker(t *testing.T) {
	s := newTrackedSite(t)
	s.tracker.Discover("t", dict.Name{Type: "hash", Map: s.path})
	s.wantWarning("at first", "")
	s.write("# generated again\na: 1\n")
	s.wantWarning("after a new comment", "")

	s.write("a: 1\nb: 2\n")
	s.wantWarning("after a new entry", "watch_file = {aliases:t="+s.path+"}")
	s.setTable("a=3 put=1")
	s.restart()
	if got := s.wantWarning("after a put and a restart", "(1 added, 0 changed, 0 deleted)"); strings.Contains(got, "watch_file") {
		t.Errorf("the advice would delete an entry: %s", got)
	}
	s.isManaged = true
	s.wantWarning("with watch_file", "")
	s.isManaged = false

	s.setTable("a=1 b=2 put=1")
	s.wantWarning("after the same change of the table", "")
	s.setTable("a=1 put=1")
	s.wantWarning("after the next change of the table", "")
	s.write("b: 2\n")
	s.wantWarning("after the next edit", "(0 added, 0 changed, 1 deleted)")
	if err := os.Remove(s.path); err != nil {
		t.Fatal(err)
	}
	s.wantWarning("without the file", "")
}

// TestTracker_RecreatedFile ensures that a file which is removed and created again deletes and changes nothing, even across a restart,
// and that it does not become the merge base.
func TestTracker_RecreatedFile(t *testing.T) {
	s := newTrackedSite(t)
	s.write("a: 1\nb: 1\nc: 1\n")
	s.setTable("a=1 b=1 c=1")
	s.tracker.Discover("t", dict.Name{Type: "hash", Map: s.path})
	s.wantWarning("at first", "")
	recreate := func(text string) {
		if err := os.Remove(s.path); err != nil {
			t.Fatal(err)
		}
		s.wantWarning("without the file", "")
		s.restart()
		s.write(text)
	}

	recreate("a: stub\nb: 1\n")
	if advice := s.wantWarning("with a stub", "(0 added, 0 changed, 0 deleted, 2 kept"); strings.Contains(advice, "--yes") {
		t.Errorf("the advice skips the confirmation: %s", advice)
	}
	recreate("a: 1\nlist: 1\n")
	s.wantWarning("with a new entry",
		"replaced after the migration (1 added, 0 changed, 0 deleted, 2 kept")
}

// TestTracker_EmptiedFile ensures that the warning about a file without entries names "delete", and ends with its acknowledgement. The saved
// versions must stay, so that "b" does not return with the file.
func TestTracker_EmptiedFile(t *testing.T) {
	s := newTrackedSite(t)
	s.write("a: 1\nb: 1\n")
	s.setTable("a=1 b=1")
	s.tracker.Discover("t", dict.Name{Type: "hash", Map: s.path})
	s.wantWarning("at first", "")
	s.setTable("a=1")

	s.write("# unused\n")
	s.wantWarning("without entries", "postraft delete")
	if err := s.tracker.AcknowledgeEmptied("t"); err != nil {
		t.Fatal(err)
	}
	s.wantWarning("after the acknowledgement", "")
	s.restart()
	s.write("# still unused\n")
	s.wantWarning("after a restart and another stub", "")

	s.write("a: 1\nb: 1\nc: 1\n")
	s.wantWarning("after the file has returned", "(1 added, 0 changed, 0 deleted)")
	s.write("")
	s.wantWarning("after it was emptied again", "postraft delete")
}

// TestTracker_EmptyStub ensures that a stub without entries does not become the saved version of a removed file, whose return would then add "b".
func TestTracker_EmptyStub(t *testing.T) {
	s := newTrackedSite(t)
	s.write("a: 1\nb: 1\n")
	s.setTable("a=1 b=1")
	s.tracker.Discover("t", dict.Name{Type: "hash", Map: s.path})
	s.wantWarning("at first", "")
	s.setTable("a=1")

	if err := os.Remove(s.path); err != nil {
		t.Fatal(err)
	}
	s.wantWarning("without the file", "")
	s.write("# see aliases(5)\n")
	s.wantWarning("with the stub", "")
	s.write("# restored\na: 1\nb: 1\n")
	s.wantWarning("after the file has returned", "")
}

// TestTracker_Database ensures that a changed database stays reported when its table changes, because that may be an unrelated put.
func TestTracker_Database(t *testing.T) {
	s := newTrackedSite(t)
	if err := s.tracker.Track(api.AdoptedFile{Table: "t", Path: s.path, Database: "hash:/lists"}); err != nil {
		t.Fatal(err)
	}
	s.wantWarning("at first", "")
	s.write("\x00larger database")
	s.wantWarning("after a change of the database", "--repair")
	s.setTable("d=4")
	s.wantWarning("after a put", "--repair")
}

// TestTracker_RetriesStore ensures that a repair, which reads the store, learns of an edit that was noticed while writes failed.
func TestTracker_RetriesStore(t *testing.T) {
	s := newTrackedSite(t)
	s.tracker.Discover("t", dict.Name{Type: "hash", Map: s.path})
	s.wantWarning("at first", "")

	store := s.tracker.store
	s.tracker.store = Store(s.path) // This is no directory.
	s.write("a: 1\nb: 2\n")
	if err := s.tracker.Check(func(api.AdoptedFile) bool { return false }); err == nil {
		t.Fatal("the failed write was not reported")
	}

	s.tracker.store = store
	s.wantWarning("once the store works again", "1 added")
	originals, err := store.Originals()
	if err != nil || len(originals) != 1 || !originals[0].IsEdited {
		t.Errorf("the store has %+v, %v; want one edited file", originals, err)
	}
}

// TestTracker_UnreadableFile ensures that a file whose entries are unknown is reported, but not as different from its table.
func TestTracker_UnreadableFile(t *testing.T) {
	s := newTrackedSite(t)
	s.tracker.Discover("t", dict.Name{Type: "hash", Map: s.path})
	s.wantWarning("at first", "")
	s.tracker.Read = func(api.AdoptedFile) (*packed.Table, error) { return nil, os.ErrPermission }
	s.write("# generated again\na: 1\n")
	s.wantWarning("after a rewrite", "cannot read")

	found := s.tracker.Files["t"].Report("postraft adopt --apply --repair")
	if strings.Contains(found.Summary, "differs") || found.Impact != api.ImpactUnknown {
		t.Errorf("the finding is %+v", found)
	}
}

// decide returns what an unattended run of adopt would decide from the store.
func (s *trackedSite) decide() Decision {
	originals, err := s.tracker.store.Originals()
	if err != nil {
		s.t.Fatal(err)
	}
	text, err := ReadEntries(originals[0].AdoptedFile)
	if err != nil {
		s.t.Fatal(err)
	}
	facts := originals[0].MergeInput(s.tracker.store.MergeState(originals[0]), text)
	facts.Table = s.table.Permanent()
	facts.TableType = s.table.Type
	return Decide(facts)
}

// TestTracker_SettlesKeys ensures that the agent saves a key on which both sides agree while another edit is pending, that it writes
// nothing for other changes of the table, and that it leaves no obsolete versions.
func TestTracker_SettlesKeys(t *testing.T) {
	s := newDatabaseSite(t, withNewerText)
	s.wantWarning("after the migration", noWarning)
	s.writeText("a 1\nb 2\nc 3\nintern 1\njobs 1\n")
	s.setTable("a=1 c=3 intern=1")
	s.wantWarning("after the put", "(2 added")
	s.wantWarning("at the next check", "(2 added")
	savedFiles, _ := filepath.Glob(s.tracker.store.path(versionPrefix + "*"))
	if len(savedFiles) != 3 { // They are the merge base, the previous version and the entries of the database.
		t.Errorf("the store has %q", savedFiles)
	}

	importedPath := s.tracker.store.path(versionPrefix + "t")
	before, _ := os.Stat(importedPath)
	s.setTable("a=1 c=3 other=1")
	s.wantWarning("after the deletion", "(2 added")
	s.wantWarning("at the next check", "(2 added")
	if after, _ := os.Stat(importedPath); !os.SameFile(before, after) {
		t.Error("the imported version was written again")
	}
	if decision := s.decide(); format(decision.Entries) != "a=1 c=3 jobs=1 other=1" || unmergedKeys(decision) != "old:b" {
		t.Errorf("an unattended run would leave %q, and report %q", format(decision.Entries), unmergedKeys(decision))
	}
}

// TestTracker_SettlesUnreportedDifference ensures that a forgotten line does not return once it has been put and deleted.
func TestTracker_SettlesUnreportedDifference(t *testing.T) {
	s := newDatabaseSite(t, withNewerText)
	s.wantWarning("after the migration", noWarning)
	s.setTable("a=1 b=2 c=3")
	s.wantWarning("after the put", noWarning)
	s.setTable("a=1 c=3")
	s.postmap()
	s.wantWarning("after the deletion and postmap", noWarning)
}

// TestTracker_Conflict ensures that a conflict is reported until the table agrees with the text.
func TestTracker_Conflict(t *testing.T) {
	s := newTrackedSite(t)
	s.tracker.Discover("t", dict.Name{Type: "hash", Map: s.path})
	s.wantWarning("at first", "")
	s.setTable("a=3")
	s.write("a: 22\n")
	s.wantWarning("after both changes", "1 in conflict")
	s.setTable("a=22")
	s.wantWarning("after the put", "")
}

// TestTracker_RecreatedWithOldDifference ensures that the store tells adopt of a recreated text, which then deletes nothing.
func TestTracker_RecreatedWithOldDifference(t *testing.T) {
	s := newDatabaseSite(t, withNewerText)
	s.wantWarning("after the migration", noWarning)
	if err := os.Remove(s.path); err != nil {
		t.Fatal(err)
	}
	s.wantWarning("without the text", noWarning)
	s.writeText("a 1\nb 2\nnew 1\n")
	s.wantWarning("with another text", "it was replaced")
	if got := format(s.decide().Entries); got != "a=1 c=3 new=1" {
		t.Errorf("an unattended run would leave %q", got)
	}
}

// TestTracker_HiddenFile ensures that the store tells adopt to examine a file that the agent can no longer see. Root may search any
// directory, so a loop of links stands in for a closed one.
func TestTracker_HiddenFile(t *testing.T) {
	s := newTrackedSite(t)
	s.tracker.Discover("t", dict.Name{Type: "hash", Map: s.path})
	s.wantWarning("at first", "")
	if err := errors.Join(os.Remove(s.path), os.Symlink(s.path, s.path)); err != nil {
		t.Fatal(err)
	}
	s.wantWarning("without access", "")
	if originals, err := s.tracker.store.Originals(); err != nil || originals[0].Stat != (fsutil.Stat{}) || originals[0].WasRemoved {
		t.Errorf("the store has %+v, %v", originals, err)
	}
}

// TestTracker_UnknownImported ensures that the agent does not pass the keys that it has settled for the whole merge base.
func TestTracker_UnknownImported(t *testing.T) {
	s := newTrackedSite(t)
	if err := s.tracker.Track(api.AdoptedFile{Table: "t", Path: s.path, Type: dict.TypeAliases, Digest: "lost"}); err != nil {
		t.Fatal(err)
	}
	s.write("a: 1\nb: 2\n")
	s.wantWarning("after an edit", "(1 added")
	if digest := s.tracker.Files["t"].Digest; digest != "lost" {
		t.Errorf("the imported version has become %s", digest)
	}
}

// TestTracker_DatabaseWithConflict ensures that a change of the table does not end the warning about a conflict with a database.
func TestTracker_DatabaseWithConflict(t *testing.T) {
	s := newTrackedSite(t)
	if err := s.tracker.Track(api.AdoptedFile{Table: "t", Path: s.path, Database: "hash:/lists", IsPartlyMerged: true}); err != nil {
		t.Fatal(err)
	}
	s.wantWarning("after the merge", "--repair")
	s.setTable("d=4")
	s.wantWarning("after a put", "--repair")
}
