package adoptedfile

// These tests let the tracker merge the edits of a databaseSite, as the agent does. The tests of package adopted have a real history.

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
)

func withThreeEntries(s *databaseSite) {
	s.writeText("a 1\nb 1\nc 1\n")
	s.postmap()
}

// newMergedSite returns a migrated site with the entries a=1 b=1 c=1.
func newMergedSite(t *testing.T) *databaseSite {
	s := newDatabaseSite(t, withThreeEntries)
	s.wantWarning("after the migration", noWarning)
	return s
}

// mergeUnder runs one merge, and returns the table afterwards.
func (s *trackedSite) mergeUnder(c MergeRequest) string {
	s.t.Helper()
	f := s.tracker.Files["t"]
	c.Table = s.table
	merge, err := s.tracker.PlanMerge(f, c)
	if err != nil {
		f.SetMergeError(err)
		return describeTable(s.table)
	}
	s.setEntries(merge.Entries)
	if err := s.tracker.SaveMerge(merge, s.version); err != nil {
		s.t.Fatal(err)
	}
	return describeTable(s.table)
}

func (s *trackedSite) setEntries(entries *packed.Table) {
	s.version++
	s.table = fsm.DraftTable(entries, s.table.Type, dict.Settings{})
	s.table.Version = s.version
}

func describeTable(table *fsm.Table) string {
	if dict.IsPattern(table.Type) {
		return strings.Join(strings.Fields(string(textOfLines(table.Permanent()))), " ")
	}
	return format(table.Permanent())
}

// wantMerged merges the settled file, and ensures that the table then has some entries.
func (s *trackedSite) wantMerged(when, want string) {
	s.t.Helper()
	stat, _ := s.tracker.Files["t"].EffectiveStat()
	if got := s.mergeUnder(MergeRequest{SettledStat: stat}); got != want {
		s.t.Errorf("%s: the table is %q, want %q", when, got, want)
	}
}

func (s *databaseSite) edit(text string) {
	s.writeText(text)
	s.postmap()
}

func (s *databaseSite) wantDatabaseWarning(when string, want bool) {
	s.t.Helper()
	if _, got := s.tracker.Files["t"].ReportDatabase(); got != want {
		s.t.Errorf("%s: the database is reported: %t, want %t", when, got, want)
	}
}

// TestMerge ensures that only the edited keys change, only after postmap, and that a conflict stays reported.
func TestMerge(t *testing.T) {
	s := newMergedSite(t)
	s.setTable("a=1 b=1 c=1 put=1")
	s.writeText("a 2\nc 1\nd 1\n")
	s.wantMerged("before postmap", "a=1 b=1 c=1 put=1")
	s.wantWarning("before postmap", "no effect until somebody runs postmap")
	s.postmap()
	s.wantMerged("after postmap", "a=2 c=1 d=1 put=1")
	s.wantWarning("after the merge", noWarning)

	s.restart()
	s.setTable("a=3 c=1 put=1")
	s.edit("a 4\nc 2\nd 1\n")
	s.wantMerged("with a conflict and a deleted entry", "a=3 c=2 put=1")
	s.wantWarning("with a conflict", "1 in conflict")
}

// TestMerge_DatabaseAlone ensures that "postmap -i" is merged, and that a key which only the database has lost stays.
func TestMerge_DatabaseAlone(t *testing.T) {
	s := newMergedSite(t)
	s.writeDatabase("a 2\nb 1\nc 1\nd 1\n")
	s.wantMerged("after postmap -i", "a=2 b=1 c=1 d=1")
	s.wantWarning("after postmap -i", noWarning)
	s.restart()
	s.writeDatabase("a 2\nb 1\nc 1\nd 1\ne 1\n")
	s.wantMerged("after another postmap -i", "a=2 b=1 c=1 d=1 e=1")
	s.wantWarning("after another postmap -i", noWarning)
	s.wantDatabaseWarning("after postmap -i", false)
	if got := format(s.decide().Entries); got != "a=2 b=1 c=1 d=1 e=1" {
		t.Errorf("an unattended run would leave %q", got)
	}

	s.writeDatabase("a 2\nc 1\nd 1\ne 1\n")
	s.wantMerged("after postmap -d", "a=2 b=1 c=1 d=1 e=1")
	s.wantDatabaseWarning("after postmap -d", true)
	s.writeText("a 1\nc 1\n")
	s.wantMerged("after the text has lost the key too", "a=2 c=1 d=1 e=1")
	s.wantDatabaseWarning("after the text has lost the key too", false)

	s.writeDatabase("")
	s.wantMerged("after a broken postmap", "a=2 c=1 d=1 e=1")
	s.wantDatabaseWarning("after a broken postmap", true)
}

// TestMerge_TextMergedByAdopt ensures that an outdated database does not revert what "postraft adopt" has merged from the text.
func TestMerge_TextMergedByAdopt(t *testing.T) {
	s := newMergedSite(t)
	s.writeText("a 2\nb 1\n")
	s.setTable("a=2 b=1")
	s.wantWarning("after adopt", noWarning)
	s.wantWarning("at the next check", noWarning)
	s.writeText("a 3\nb 1\n")
	s.writeDatabase("a 1\nb 1\nc 1\nd 1\n")
	s.wantMerged("after postmap -i", "a=2 b=1 d=1")
	s.wantDatabaseWarning("after postmap -i", false)
}

// TestMerge_ReplacedFile ensures that the default of a package does not spread, and that the real file revives nothing when it returns.
func TestMerge_ReplacedFile(t *testing.T) {
	for _, stub := range []string{"a stub\nnew 1\n", ""} {
		s := newMergedSite(t)
		s.setTable("a=1 c=1")
		s.edit(stub)
		s.wantMerged("with the stub", "a=1 c=1")
		s.wantWarning("with the stub", "--repair")
		s.restart()
		s.edit("a 1\nb 1\nc 2\n")
		s.wantMerged("with the real file", "a=1 c=2")
		s.wantWarning("with the real file", noWarning)
	}
}

// TestMerge_RenamedFile ensures that nothing is merged from a file that has been renamed, or from its successor.
func TestMerge_RenamedFile(t *testing.T) {
	s := newMergedSite(t)
	if err := os.Rename(s.path, s.path+".old"); err != nil {
		t.Fatal(err)
	}
	s.writeDatabase("a 1\nb 1\nc 1\nd 1\n")
	s.wantMerged("without the text", "a=1 b=1 c=1")
	s.wantWarning("without the text", noWarning)
	s.wantDatabaseWarning("without the text", false)
	s.edit("a 1\nb 1\nc 1\ne 1\n")
	s.wantMerged("with a new text", "a=1 b=1 c=1")
	s.wantWarning("with a new text", "it was replaced")
}

// TestMerge_UnknownBase ensures that a file whose merge base is lost revives nothing.
func TestMerge_UnknownBase(t *testing.T) {
	s := newMergedSite(t)
	s.setTable("a=1 c=1")
	if err := os.Remove(s.tracker.store.path(versionPrefix + "t")); err != nil {
		t.Fatal(err)
	}
	s.edit("a 1\nb 1\nc 1\nd 1\n")
	s.wantMerged("without the base", "a=1 c=1")
	s.wantWarning("without the base", errUnknownBase.Error())
}

// TestMerge_BaseFromUnchangedText ensures that an unchanged text replaces a lost merge base, even if its own digest was never stored.
func TestMerge_BaseFromUnchangedText(t *testing.T) {
	s := newMergedSite(t)
	s.setTable("a=1 c=1")
	s.tracker.Files["t"].TextDigest = ""
	if err := os.Remove(s.tracker.store.path(versionPrefix + "t")); err != nil {
		t.Fatal(err)
	}
	s.postmap()
	s.wantMerged("without the base", "a=1 c=1")
	s.edit("a 1\nb 1\nc 1\nd 1\n")
	s.wantMerged("after an edit", "a=1 c=1 d=1")
}

// TestMerge_DormantVersions ensures that a version which nobody has meant as an edit is not merged, not even with the next edit.
func TestMerge_DormantVersions(t *testing.T) {
	const version = "a 2\nb 1\nd 1\n"
	for name, install := range map[string]func(*databaseSite) MergeRequest{
		"from a backup": func(s *databaseSite) MergeRequest {
			s.clock = s.clock.Add(-time.Hour)
			s.edit(version)
			s.clock = s.clock.Add(time.Hour)
			return MergeRequest{}
		},
		"with another owner": func(s *databaseSite) MergeRequest {
			s.edit(version)
			return MergeRequest{HasOtherOwner: true}
		},
		"written by adopt": func(s *databaseSite) MergeRequest {
			if err := s.tracker.store.AnnounceOwnWrite("t"); err != nil {
				s.t.Fatal(err)
			}
			s.writeFile(s.tracker.store.path(markerPrefix+"t"), "") // This gives the announcement the time of the site.
			s.edit(version)
			s.restart()
			return MergeRequest{}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newMergedSite(t)
			if got := s.mergeUnder(install(s)); got != "a=1 b=1 c=1" {
				t.Errorf("the table is %q", got)
			}
			s.wantWarning("with that version", "(1 added, 1 changed, 1 deleted)")
			s.edit(version + "e 1\n")
			s.wantMerged("after the next edit", "a=1 b=1 c=1 e=1")
			s.wantWarning("after the next edit", "if the text is right")
		})
	}
}

// TestMerge_TimeInTheFuture ensures that one wrong clock does not make the later edits dormant.
func TestMerge_TimeInTheFuture(t *testing.T) {
	s := newMergedSite(t)
	present := s.clock
	s.clock = time.Now().Add(time.Hour)
	s.edit("a 2\nb 1\nc 1\n")
	s.wantMerged("with the wrong time", "a=2 b=1 c=1")
	s.clock = present
	s.edit("a 3\nb 1\nc 1\n")
	s.wantMerged("with the right time", "a=3 b=1 c=1")
}

// TestMerge_AfterUpgrade ensures that an edit of unknown age only adds keys, and that the next edit is merged completely.
func TestMerge_AfterUpgrade(t *testing.T) {
	s := newMergedSite(t)
	s.edit("a 2\nb 1\nd 1\n")
	s.writeText("a 2\nb 1\nd 1\nunbuilt 1\n")
	s.tracker.Files["t"].LastMerge = LastMerge{}
	s.wantMerged("after the upgrade", "a=1 b=1 c=1 d=1")
	s.wantWarning("after the upgrade", "1 changed, 1 deleted")
	s.edit("a 2\nb 3\nd 1\nunbuilt 1\n")
	s.wantMerged("after the next edit", "a=1 b=3 c=1 d=1 unbuilt=1")
	s.wantWarning("after the next edit", "(0 added, 1 changed, 1 deleted)")
}

// TestMerge_OtherWriters ensures that a file which others can write only warns, and that the retries read no file.
func TestMerge_OtherWriters(t *testing.T) {
	s := newMergedSite(t)
	s.tracker.CheckWriters = func(...string) error { return errOtherWriters }
	s.writeDatabase("a 1\nb 1\nc 1\nd 1\n")
	s.wantMerged("after postmap -i", "a=1 b=1 c=1")
	s.wantDatabaseWarning("after postmap -i", true)
	s.edit("a 2\nb 1\nc 1\n")
	s.wantMerged("after an edit", "a=1 b=1 c=1")
	s.wantWarning("after an edit", "--watch t")

	s.reads = 0
	s.wantMerged("at the retry", "a=1 b=1 c=1")
	s.wantWarning("at the retry", "--watch t")
	if s.reads > 0 {
		t.Errorf("unchanged files were read %d times", s.reads)
	}
}

// newRuleSite returns a site that has just migrated a regexp table.
func newRuleSite(t *testing.T, text string) *databaseSite {
	s := &databaseSite{
		trackedSite: &trackedSite{t: t, path: filepath.Join(t.TempDir(), "rules")},
		clock:       time.Unix(1_700_000_000, 0),
	}
	s.writeText(text)
	s.table = fsm.DraftTable(tableOfLines([]byte(text)), "regexp", dict.Settings{})
	s.trackedSite.restart()
	s.tracker.CheckWriters = func(...string) error { return nil }
	file := api.AdoptedFile{Table: "t", Path: s.path, Type: "regexp", Digest: s.table.Permanent().Digest().String()}
	file.TextDigest = file.Digest
	if err := s.tracker.Track(file); err != nil {
		t.Fatal(err)
	}
	s.wantWarning("after the migration", noWarning)
	return s
}

// TestMerge_UnsettledRules ensures that a text which is still being written only adds complete rules.
func TestMerge_UnsettledRules(t *testing.T) {
	s := newRuleSite(t, "/a/ OK\n/b/ OK\n/c/ OK\n")
	s.writeText("/a/ HOLD\n/b/ OK\n/d/ REJ")
	if got := s.mergeUnder(MergeRequest{}); got != "/a/ OK /b/ OK /c/ OK" {
		t.Errorf("with a partial line, the table is %q", got)
	}
	s.writeText("/a/ HOLD\n/b/ OK\n/d/ REJECT\n")
	if got := s.mergeUnder(MergeRequest{}); got != "/a/ OK /b/ OK /d/ REJECT /c/ OK" {
		t.Errorf("before the text has settled, the table is %q", got)
	}
	s.wantMerged("once it has settled", "/a/ HOLD /b/ OK /d/ REJECT")
	s.wantWarning("once it has settled", noWarning)
}

// TestMerge_DormantRules ensures that the rules of a pattern table can be dormant too, until they are edited again.
func TestMerge_DormantRules(t *testing.T) {
	s := newRuleSite(t, "/a/ OK\n/b/ OK\n/c/ OK\n")
	s.writeText("/a/ HOLD\n/b/ OK\n/d/ OK\n")
	s.tracker.Files["t"].LastMerge = LastMerge{}
	s.wantMerged("after the upgrade", "/a/ OK /b/ OK /d/ OK /c/ OK")
	s.wantWarning("after the upgrade", "(0 added, 1 changed, 1 deleted)")
	s.writeText("/a/ HOLD\n/b/ REJECT\n/d/ OK\n")
	s.wantMerged("after the next edit", "/a/ OK /b/ REJECT /d/ OK /c/ OK")
	s.writeText("/a/ DEFER\n/b/ REJECT\n/d/ OK\n")
	s.wantMerged("after an edit of a dormant rule", "/a/ DEFER /b/ REJECT /d/ OK /c/ OK")
	s.wantWarning("with one dormant rule", "(0 added, 0 changed, 1 deleted)")
}

// TestCheckOnlyRootWrites ensures that the owner and the mode count, of a file, of its directories, and of the target of a link.
func TestCheckOnlyRootWrites(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can create files of two users")
	}
	for name, test := range map[string]struct {
		change      func(dir string) error
		wantRefusal bool
	}{
		"only root":           {change: func(string) error { return nil }},
		"owner of the target": {change: func(dir string) error { return os.Chown(dir+"/real/file", 1, 0) }, wantRefusal: true},
		"group of the target": {change: func(dir string) error { return os.Chmod(dir+"/real/file", 0o664) }, wantRefusal: true},
		"target's directory":  {change: func(dir string) error { return os.Chown(dir+"/real", 1, 0) }, wantRefusal: true},
		"sticky directory":    {change: func(dir string) error { return os.Chmod(dir+"/etc", 0o777|os.ModeSticky) }, wantRefusal: true},
		"parent directory":    {change: func(dir string) error { return os.Chmod(dir, 0o777) }, wantRefusal: true},
		"sticky parent":       {change: func(dir string) error { return os.Chmod(dir, 0o777|os.ModeSticky) }},
	} {
		dir := t.TempDir()
		err := errors.Join(
			os.Mkdir(dir+"/etc", 0o755),
			os.Mkdir(dir+"/real", 0o755),
			os.WriteFile(dir+"/real/file", nil, 0o644),
			os.Symlink("../real/file", dir+"/etc/file"),
			test.change(dir))
		if err != nil {
			t.Fatal(err)
		}
		err = checkOnlyRootWrites(dir+"/etc/file", dir+"/etc/file.db")
		if errors.Is(err, errOtherWriters) != test.wantRefusal || !test.wantRefusal && err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
