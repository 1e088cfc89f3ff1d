package observe_test

import (
	"os"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/proxy/master"
)

// TestSettings_FrontEndProgram ensures that master.cf gets the previous name of the front end only if no other is installed.
func TestSettings_FrontEndProgram(t *testing.T) {
	s := adopttest.Settings(t, "daemon_directory = "+t.TempDir())
	for _, step := range []struct{ install, want string }{
		{install: "smtpd", want: master.Program},
		{install: master.FormerProgram, want: master.FormerProgram},
		{install: master.Program, want: master.Program},
	} {
		adopttest.Must(t, os.WriteFile(s.DaemonPath(step.install), nil, 0o755))
		if got := s.FrontEndProgram(); got != step.want {
			t.Errorf("%+v: got %s", step, got)
		}
	}
}

// TestSettings_Overrides ensures that only the last definition of a service counts, as in master(8).
func TestSettings_Overrides(t *testing.T) {
	s := adopttest.Settings(t, "service local unix - n n - - local -o biff=no", "service local unix - n n - - local -o alias_maps=hash:/a")
	adopttest.WantLines(t, "local", s.Overrides("local"), "alias_maps=hash:/a")
	for name, want := range map[string]bool{"local/unix": true, "local/inet": false} {
		if _, exists := s.Service(name); exists != want {
			t.Errorf("%s exists: %v", name, exists)
		}
	}
}
