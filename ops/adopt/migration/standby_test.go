package migration

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict/maincf"
	"postraft/ops/postfix/frontend"
)

// TestCompare_DataDir ensures that a front end with another data directory than the agent's is reported, however master.cf spells it.
func TestCompare_DataDir(t *testing.T) {
	target := t.TempDir()
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(target, link); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		options    string
		agentDir   string
		isReported bool
	}{
		"the default":            {agentDir: frontend.DefaultDataDir},
		"moved from the default": {agentDir: "/new", isReported: true},
		"moved to the default":   {options: "--data-dir /old", agentDir: frontend.DefaultDataDir, isReported: true},
		"an equals sign":         {options: "--data-dir=/new/", agentDir: "/new"},
		"braces":                 {options: "--data-dir { /my data }", agentDir: "/my data"},
		"a symbolic link":        {options: "--data-dir " + link, agentDir: target},
		"the last option counts": {options: "--data-dir /new --data-dir /old", agentDir: "/new", isReported: true},
		"no value":               {options: "--data-dir", agentDir: "/new", isReported: true},
		"the agent is down":      {options: "--data-dir /old"},
	} {
		line := "proxymap unix - - n - 1 postraft_proxymap --standby " + test.options
		if got, want := frontend.HasStandby(maincf.ParseMaster("master.cf", line), test.agentDir), !test.isReported; got != want {
			t.Errorf("%s: HasStandby is %v, want %v", name, got, want)
		}

		live := liveOf(migratedSite + line)
		live.DataDir = test.agentDir
		got := Compare(ParseRecord([]byte(migratedRecord)), live)
		if !test.isReported && len(got) > 0 {
			t.Errorf("%s: got %v, want no difference", name, got)
		}
		if test.isReported && (len(got) != 1 || !strings.Contains(got[0].Text, "lacks --data-dir "+test.agentDir)) {
			t.Errorf("%s: got %v, want one difference that names %s", name, got, test.agentDir)
		}
	}
}
