package adoptedfile

import (
	"strings"
	"testing"

	"postraft/ops/api"
)

// wantAdditions runs one check, after which a merge must add exactly the given keys.
func (s *trackedSite) wantAdditions(when, want string) {
	s.t.Helper()
	if err := s.tracker.Check(func(api.AdoptedFile) bool { return false }); err != nil {
		s.t.Fatal(err)
	}
	var keys []string
	if additions := s.tracker.Files["t"].Additions(); additions != nil {
		for key := range additions.All() {
			keys = append(keys, string(key))
		}
	}
	if got := strings.Join(keys, " "); got != want {
		s.t.Errorf("%s: the additions are %q, want %q", when, got, want)
	}
}

// TestAdditions ensures that only the keys count that plain Postfix would have, and that a merge would add.
func TestAdditions(t *testing.T) {
	s := newDatabaseSite(t, withNewerText)
	s.wantAdditions("with a forgotten postmap", "")
	s.writeText("a 1\nb 2\nc 3\nd 4\n")
	s.wantAdditions("after a new line", "d")
	s.postmap()
	s.wantAdditions("after postmap", "b d")

	s.restart()
	if file := s.tracker.Files["t"]; file.IsChecked() || !file.MayHaveAdditions() {
		t.Error("after a restart, the file is taken to have no additions")
	}
	s.wantAdditions("after a restart", "b d")

	s.setTable("a=1 b=2")
	s.wantAdditions("after a put, and a deletion from the table", "d")
	s.writeText("b 2\nc 9\nd 4\n")
	s.wantAdditions("after a deletion from the text, and a conflict", "d")
	s.isPrivate = true
	s.writeText("b 2\nc 9\nd 4\ne 5\n")
	s.wantAdditions("while the file is unreadable", "")
	s.isPrivate = false
	s.writeText("a 1\nb 2\nc 3\n")
	s.wantAdditions("after the edit was reverted", "")
}

// TestReportDeployed ensures that nobody is advised to merge an edit into a table whose next deployment would refuse to revert that.
func TestReportDeployed(t *testing.T) {
	s := newDatabaseSite(t, withOlderText)
	s.wantWarning("at first", noWarning)
	s.writeText("a 1\nb 2\nc 3\nd 4\n")
	s.wantWarning("after the edit", "1 added")

	report := s.tracker.Files["t"].ReportDeployed("REPAIR")
	if !strings.HasPrefix(report.Advice, "copy the edited lines") || strings.Contains(report.Advice, "REPAIR") || report.Edit.NeedsCommand {
		t.Errorf("the report is %+v", report)
	}
	s.setTable("a=1 b=2 c=3 d=4")
	s.wantWarning("after the deployment", noWarning)
}
