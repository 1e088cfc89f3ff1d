package diff

import (
	"os"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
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

// TestChange_ServiceAdditions ensures that a first migration can add the passthrough services without starting a front end.
func TestChange_ServiceAdditions(t *testing.T) {
	observed := adopttest.Settings(t, "service proxymap unix - - n - 7 proxymap", "service proxywrite unix - - n - 1 proxymap")
	change := &Change{Record: &migration.Record{}}
	adopttest.Must(t, change.addFrontEnd(observed, &plan.FrontEnd{}, "/agent"))

	wantCommands(t, change.ServiceAdditions(observed), []string{
		"postconf -Me 'proxymap-local/unix=proxymap-local unix - - n - 7 proxymap -n proxymap'",
		"postconf -Me 'proxywrite-local/unix=proxywrite-local unix - - n - 1 proxymap -n proxywrite'",
	})
}
