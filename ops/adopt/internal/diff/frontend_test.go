package diff

import (
	"os"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/proxy/master"
)

// TestFrontEndNotes ensures that the operator learns of a front end that is missing, or has a name that an upgrade of Postfix corrupts.
func TestFrontEndNotes(t *testing.T) {
	rename := master.RenameAdvice("/etc/postfix", master.FormerProgram)
	for _, test := range []struct {
		command   string // in master.cf
		installed string
		want      []string
	}{
		{command: "proxymap", installed: "proxymap"},
		{command: master.Program, installed: master.Program},
		{command: master.FormerProgram, installed: master.Program, want: []string{rename}},
		{command: master.FormerProgram, installed: master.FormerProgram, want: []string{rename, "first run: ln -s"}},
		{command: master.FormerProgram, installed: "proxymap", want: []string{rename, "is missing"}},
	} {
		s := adopttest.Settings(t, "daemon_directory = "+t.TempDir(), "service proxymap unix - - n - 1 "+test.command)
		adopttest.Must(t, os.WriteFile(s.DaemonPath(test.installed), nil, 0o755))
		adopttest.WantLines(t, test.command+" with "+test.installed, FrontEndNotes(s, &Steps{}), test.want...)
	}
}
