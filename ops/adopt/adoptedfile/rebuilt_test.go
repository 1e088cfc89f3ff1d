package adoptedfile

// After a migration, the tracker warns about edits of a Postfix table that its raft table lacks. These tests cover a table whose files already
// disagreed at the migration. They use three versions of its entries:
//
//	text       the source file, such as /etc/postfix/virtual, with lines such as "a 1"
//	database   the file that postmap builds from the text, and that the migration has imported, such as virtual.db
//	table      the raft table, whose entries setTable takes as "a=1 b=2"
//
// The rule is that the difference causes no warning until postmap rebuilds the database from the text. Each call of wantWarning runs one check
// of the tracker. Its arguments are a label for the moment, and a part of the expected warning.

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

// noWarning makes wantWarning fail if there is any warning.
const noWarning = ""

// A databaseSite adds a database to the text, the table and the tracker of a trackedSite. The database has the format of a text, so that
// these tests need no Postfix.
type databaseSite struct {
	*trackedSite
	clock     time.Time // advances with each write, so that no test depends on the resolution of file times
	isPrivate bool      // the agent can read neither file
	reads     int       // how often the tracker has read a file
}

// newDatabaseSite returns a site that has just been migrated: its table has the entries of its database.
func newDatabaseSite(t *testing.T, writeFiles func(*databaseSite)) *databaseSite {
	s := &databaseSite{
		trackedSite: &trackedSite{t: t, path: filepath.Join(t.TempDir(), "virtual")},
		clock:       time.Unix(1_700_000_000, 0),
	}
	writeFiles(s)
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
	text := api.AdoptedFile{Table: "t", Path: s.path, Type: dict.TypeHash, Digest: imported.Digest().String()}
	if err := s.tracker.Track(text); err != nil {
		t.Fatal(err)
	}
	s.tracker.SetOriginal("t", dict.Name{Type: "hash", Map: s.path})
	return s
}

// restart replaces the tracker, as a restart of the agent does.
func (s *databaseSite) restart() {
	s.trackedSite.restart()
	s.tracker.SetOriginal("t", dict.Name{Type: "hash", Map: s.path})
	s.tracker.CheckWriters = func(...string) error { return nil }
	s.tracker.Read = func(file api.AdoptedFile) (*packed.Table, error) {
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

func (s *databaseSite) writeText(entries string) {
	s.writeFile(s.path, entries)
}

func (s *databaseSite) writeDatabase(entries string) {
	s.writeFile(s.path+".db", entries)
}

// writeFile writes a file with a later modification time than all previous files.
func (s *databaseSite) writeFile(path, text string) {
	s.clock = s.clock.Add(time.Second)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
	if err := os.Chtimes(path, s.clock, s.clock); err != nil {
		s.t.Fatal(err)
	}
}

// postmap rebuilds the database from the text.
func (s *databaseSite) postmap() {
	text, err := os.ReadFile(s.path)
	if err != nil {
		s.t.Fatal(err)
	}
	s.writeDatabase(string(text))
}

// withNewerText writes the files of a site on which somebody has added "b" to the text, and forgotten postmap.
func withNewerText(s *databaseSite) {
	s.writeDatabase("a 1\nc 3\n")
	s.writeText("a 1\nb 2\nc 3\n")
}

// withOlderText writes the files of a site on which a program has added "b" only to the database, with "postmap -i".
func withOlderText(s *databaseSite) {
	s.writeText("a 1\nc 3\n")
	s.writeDatabase("a 1\nb 2\nc 3\n")
}

// TestTracker_ForgottenPostmap ensures that the warning about "b" starts with postmap, survives a restart, and ends once the table has "b".
func TestTracker_ForgottenPostmap(t *testing.T) {
	s := newDatabaseSite(t, withNewerText)
	s.wantWarning("after the migration", noWarning)
	s.postmap()
	s.wantWarning("after postmap", "it "+DormantEditCause+" (1 added")
	s.restart()
	s.wantWarning("after a restart", "1 added")

	s.setTable("a=1 b=2 c=3")
	s.wantWarning("after the repair", noWarning)

	// The tracker must not report "b" a second time, but must still report a new edit.
	s.setTable("a=1 c=3")
	s.postmap()
	s.wantWarning("after a deletion from the table, and another postmap", noWarning)
	s.writeText("a 1\nb 2\nc 3\nd 4\n")
	s.wantWarning("after a later edit", "edited after the migration (1 added")
}

// TestTracker_AdviceOnOlderText ensures that no warning advises, without a condition, to apply a text that would delete "b".
func TestTracker_AdviceOnOlderText(t *testing.T) {
	s := newDatabaseSite(t, withOlderText)
	s.wantWarning("after the migration", noWarning)
	s.postmap()
	if got := s.wantWarning("after postmap", "if the text is right"); strings.Contains(got, "watch_file") {
		t.Errorf("the advice would delete an entry: %s", got)
	}

	s.isPrivate = true
	s.writeText("a 1\nc 3\nd 4\n")
	s.wantWarning("after an edit that the agent cannot read", DormantEditCause)
	s.wantWarning("after an edit that the agent cannot read", "if the text is right")
}

// TestTracker_PostmapBeforeFirstCheck ensures that a rebuild is detected even if the tracker never saw the old database, as after an upgrade.
func TestTracker_PostmapBeforeFirstCheck(t *testing.T) {
	s := newDatabaseSite(t, withNewerText)
	s.postmap()
	s.wantWarning("after postmap", "1 added")
}

// TestTracker_OlderText ensures that "b" counts as deleted only after postmap, and not after other writes to the database.
func TestTracker_OlderText(t *testing.T) {
	s := newDatabaseSite(t, withOlderText)
	s.wantWarning("after the migration", noWarning)
	s.writeDatabase("a 1\nb 2\nc 3\n")
	s.wantWarning("after a restore of the same database", noWarning)
	s.writeDatabase("a 1\nb 2\nc 3\nd 4\n")
	s.wantWarning("after postmap -i", noWarning)
	s.postmap()
	s.wantWarning("after postmap", "(0 added, 0 changed, 1 deleted)")
}

// TestTracker_DatabaseCopiedBack ensures that the warning after a mistaken postmap ends when the right database returns, and that the next
// postmap raises it again.
func TestTracker_DatabaseCopiedBack(t *testing.T) {
	s := newDatabaseSite(t, withOlderText)
	s.wantWarning("after the migration", noWarning)
	s.postmap()
	s.wantWarning("after postmap", "1 deleted")
	s.writeDatabase("a 1\nb 2\nc 3\n")
	s.wantWarning("with the right database", noWarning)
	s.postmap()
	s.wantWarning("after another postmap", "1 deleted")
}

// TestTracker_SavesSeenVersion ensures that the agent saves the previous version on a relay whose stored state lacks it. If the text has been
// edited by then, the edit must wait for a repair.
func TestTracker_SavesSeenVersion(t *testing.T) {
	s := newDatabaseSite(t, withOlderText)
	s.wantWarning("after the migration", noWarning)
	original := s.tracker.Files["t"].Original
	seenPath := s.tracker.store.path(versionName("t", original.TextDigest))
	upgrade := func() {
		if err := os.Remove(seenPath); err != nil {
			t.Fatal(err)
		}
		s.restart()
	}

	upgrade()
	s.wantWarning("after the upgrade", noWarning)
	if saved := s.tracker.store.MergeState(original).PreviousFile; saved == nil || saved.Digest() != pairs("a=1 c=3").Digest() {
		t.Errorf("the seen version is %v", saved)
	}

	upgrade()
	s.writeText("a 1\nc 3\nd 4\n")
	s.wantWarning("after an edit before the upgrade", "1 added")
	if decision := s.decide(); len(decision.DormantEdits) != 2 || decision.Entries.Digest() != s.table.Permanent().Digest() {
		t.Errorf("an unattended run would leave %q, and report %q", format(decision.Entries), unmergedKeys(decision))
	}
}

// TestTracker_PartlyMerged ensures that a dormant edit stays reported after a merge of the other edits, even if the agent cannot read it.
func TestTracker_PartlyMerged(t *testing.T) {
	for want, isPrivate := range map[string]bool{"(0 added, 0 changed, 1 deleted)": false, "cannot read": true} {
		s := newDatabaseSite(t, withOlderText)
		s.isPrivate = isPrivate
		s.writeText("a 1\nc 3\nd 4\n")
		s.setTable("a=1 b=2 c=3 d=4")
		merged := s.tracker.Files["t"].AdoptedFile
		merged.Digest = pairs("a=1 b=2 c=3 d=4").Digest().String()
		merged.TextDigest = pairs("a=1 c=3 d=4").Digest().String()
		merged.IsPartlyMerged = true
		if err := s.tracker.Track(merged); err != nil {
			t.Fatal(err)
		}
		s.tracker.SetOriginal("t", dict.Name{Type: "hash", Map: s.path})
		s.wantWarning("after the merge", want)
		s.restart()
		s.postmap()
		s.wantWarning("after a restart and postmap", want)
		s.writeDatabase("a 1\nc 3\nd 4\ne 5\n")
		s.wantWarning("after postmap -i", want)
	}
}

// TestTracker_EntryDeletedByCluster ensures that only "b" counts as added. The table lacks "c" too, but the database contained "c" at the
// migration, so the cluster has deleted it on purpose.
func TestTracker_EntryDeletedByCluster(t *testing.T) {
	s := newDatabaseSite(t, withNewerText)
	s.setTable("a=1")
	s.wantWarning("after the migration", noWarning)
	s.postmap()
	s.wantWarning("after postmap", "(1 added, 0 changed, 0 deleted)")
}

// TestTracker_PostmapOnHealthySite ensures that postmap alone raises no alarm, and that files are not read while they are unchanged.
func TestTracker_PostmapOnHealthySite(t *testing.T) {
	s := newDatabaseSite(t, func(s *databaseSite) {
		s.writeText("a 1\nb 2\n")
		s.postmap()
	})
	s.wantWarning("after the migration", noWarning)
	s.setTable("a=9")
	s.postmap()
	s.wantWarning("after a change of the table, and postmap", noWarning)

	s.reads = 0
	s.restart()
	s.wantWarning("after a restart", noWarning)
	if s.reads > 0 {
		t.Errorf("unchanged files were read %d times", s.reads)
	}
}

// TestTracker_PostmapOnPrivateFiles ensures that, if the agent cannot read the files, postmap causes a warning only if the text was newer than
// the database.
func TestTracker_PostmapOnPrivateFiles(t *testing.T) {
	for name, test := range map[string]struct {
		writeFiles func(*databaseSite)
		want       string
	}{
		"newer text": {writeFiles: withNewerText, want: "cannot read"},
		"older text": {writeFiles: withOlderText, want: noWarning},
	} {
		s := newDatabaseSite(t, test.writeFiles)
		s.isPrivate = true
		s.wantWarning(name+", after the migration", noWarning)
		s.postmap()
		s.wantWarning(name+", after postmap", test.want)
	}
}

// TestTracker_CopyOfText ensures that a text which is written again with the same entries is no edit, and that the next postmap still is one.
func TestTracker_CopyOfText(t *testing.T) {
	s := newDatabaseSite(t, withOlderText)
	s.wantWarning("after the migration", noWarning)
	s.writeText("a 1\nc 3\n")
	s.wantWarning("after an identical copy", noWarning)
	s.restart()
	s.writeText("# generated again\nc 3\na 1\n")
	s.wantWarning("after a restart, and a copy in another order", noWarning)

	if err := os.Remove(s.path); err != nil {
		t.Fatal(err)
	}
	s.wantWarning("without the text", noWarning)
	s.writeText("a 1\nc 3\n")
	s.wantWarning("after the text has returned", noWarning)

	s.writeText("a 1\nc 4\n")
	s.wantWarning("after an edit that keeps the size", "(0 added, 1 changed, 1 deleted)")
	s.writeText("a 1\nc 3\n")
	s.wantWarning("after that edit was undone", noWarning)

	s.postmap()
	s.wantWarning("after postmap", "(0 added, 0 changed, 1 deleted)")
	s.writeText("a 1\nc 3\n")
	s.wantWarning("after postmap, and another copy", "(0 added, 0 changed, 1 deleted)")
}

// TestTracker_EditBackToEarlierText ensures that a text is compared with its last merge base, and not with that of the migration.
func TestTracker_EditBackToEarlierText(t *testing.T) {
	s := newDatabaseSite(t, withOlderText)
	s.wantWarning("after the migration", noWarning)
	s.writeText("a 1\nb 2\nc 3\n")
	s.wantWarning("after the text has got the line of the database", noWarning)
	s.writeText("a 1\nc 3\n")
	s.wantWarning("after the line was removed again", "(0 added, 0 changed, 1 deleted)")
}

// TestTracker_TextWrittenBeforeUpgrade covers a stored record that has only the stat of a text. The text has been written again before the
// first check, so its earlier entries are unknown.
func TestTracker_TextWrittenBeforeUpgrade(t *testing.T) {
	for name, test := range map[string]struct {
		text             string
		want             string
		wantAfterPostmap string
	}{
		"identical copy":        {text: "a 1\nc 3\n", want: noWarning, wantAfterPostmap: "(0 added, 0 changed, 1 deleted)"},
		"edit of the same size": {text: "a 1\nc 4\n", want: noWarning, wantAfterPostmap: "(0 added, 1 changed, 1 deleted)"},
		"new line":              {text: "a 1\nc 3\nd 4\n", want: "1 added", wantAfterPostmap: "1 added"},
	} {
		s := newDatabaseSite(t, withOlderText)
		s.writeText(test.text)
		s.wantWarning(name, test.want)
		s.postmap()
		s.wantWarning(name+", after postmap", test.wantAfterPostmap)
	}
}
