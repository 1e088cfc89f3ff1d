package observe

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/proxy/master"
)

// TestFindDeferLookupObstacle ensures that the defer lookup is withheld if the agent or the installed front end does not know it.
func TestFindDeferLookupObstacle(t *testing.T) {
	for name, test := range map[string]struct {
		agent Agent
		help  string // of the front end; empty if that is not installed
		want  string
	}{
		"both new":      {agent: Agent{hasDeferLookup: true}, help: "proxy:raft:postraft.defer"},
		"old agent":     {help: "proxy:raft:postraft.defer", want: "the running agent"},
		"old front end": {agent: Agent{hasDeferLookup: true}, help: "usage", want: master.Program},
		"neither runs":  {agent: Agent{Err: os.ErrNotExist}},
	} {
		dir := t.TempDir()
		if test.help != "" {
			if err := os.WriteFile(filepath.Join(dir, master.Program), []byte("#!/bin/sh\necho "+test.help+"\n"), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		settings := &Settings{ByName: map[string]*Parameter{"daemon_directory": {Expanded: dir}}}
		got := findDeferLookupObstacle(t.Context(), settings, test.agent)
		if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
