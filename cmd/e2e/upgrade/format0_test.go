package upgrade

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// format0 has what commit 77ef1c0, the release before 1.0, has written.
const format0 = "testdata/format0/"

// TestFormat0_Snapshot ensures that a snapshot file is restored with its entries, rules and settings.
func TestFormat0_Snapshot(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	if got := n.Object("snapshot", "inspect", format0+"snapshot"); got["node"] != "n1" || len(got["tables"].([]any)) != 5 {
		t.Errorf("inspect: %v", got)
	}
	n.Restore(format0 + "snapshot")
	got := strings.Replace(n.Everything(), "# no entries\n", "", 1) // the old export had no such comment
	if want := string(clitest.ReadFile(t, format0+"tables")); got != want {
		t.Errorf("tables:\n%s\nwant\n%s", got, want)
	}
	if got := n.OK("get", "clients", "192.0.2.7"); got != "OK\n" {
		t.Errorf("a rule answers %q", got)
	}
	want := map[string]any{"max_entries": 3.0, "expire_after_ms": 3.6e9, "write_deadline_ms": 2e3, "max_staleness_ms": 6e4,
		"max_removal_percent": 0.0}
	if got := n.Object("table", "info", "cache")["settings"]; !reflect.DeepEqual(got, want) {
		t.Errorf("settings: %v", got)
	}
}

// TestFormat0_DataDirectory ensures that a data directory of either log store stays untouched, and that the error says the way.
func TestFormat0_DataDirectory(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"wal", "bolt"} {
		dir := kit.ShortDir(t)
		data := filepath.Join(dir, "data")
		clitest.WriteFile(t, filepath.Join(dir, "secret"), []byte(trust.NewSecret()))
		for _, name := range listedIn(t, format0+"files-"+store) {
			if err := os.MkdirAll(filepath.Dir(filepath.Join(data, name)), 0o700); err != nil {
				t.Fatal(err)
			}
			clitest.WriteFile(t, filepath.Join(data, name), nil)
		}
		agent := clitest.StartChild(t, nil, "agent", "--name", "n1", "--data-dir", data,
			"--run-dir", filepath.Join(dir, "run"), "--secret-file", filepath.Join(dir, "secret"),
			"--bind", testkit.FreePort(t), "--gossip", testkit.FreePort(t), "--bootstrap-expect", "1", "--http", "")
		c, way := clitest.NewCLI(t, dir), []string{"start the old version", "snapshot save", "snapshot restore"}
		c.Failed(clitest.Result{Code: agent.Exit(), Err: agent.Out.String()}, cli.ExitConfig, way, store)
		c.Fails(cli.ExitConfig, way, "recover", "--data-dir", data, "--name", "n1", "--yes")
		if len(clitest.ReadFile(t, filepath.Join(data, "stable.db"))) > 0 {
			t.Errorf("%s: the directory was opened", store)
		}
	}
}

// TestFormat0_Flags ensures that the obsolete flags work, and that no help shows them.
func TestFormat0_Flags(t *testing.T) {
	t.Parallel()
	const four, oneChanged, twoChanged = "a 1\nb 1\nc 1\nd 1\n", "a 2\nb 1\nc 1\nd 1\n", "a 3\nb 3\nc 1\nd 1\n"
	const refusal = "2 of 4 entries would be changed"
	file := filepath.Join(kit.ShortDir(t), "text")
	clitest.WriteFile(t, file, []byte(four))
	n := clitest.StartAgent(t, "--log-store", "bolt", "--watch-max-change", "25%", "--watch-file", "w="+file)
	says := func(c *kit.Child, text string) { testkit.Eventually(t, text, func() error { return c.Said(text) }) }
	says(n.Child, "log_store has no effect")
	says(n.Child, "table imported")
	clitest.WriteFile(t, file, []byte(twoChanged))
	says(n.Child, refusal)
	watch := []string{"--run-dir", n.RunDir, "table", "watch-file", "w", file, "--max-change", "25"}
	says(clitest.StartChild(t, nil, watch...), refusal)
	if got := n.OK("get", "w", "a"); got != "1\n" {
		t.Errorf("after the refusals: %q", got)
	}

	limited := []string{"table", "import", "t", "-", "--max-change", "25%"}
	n.Failed(n.RunIn(four, limited...), cli.ExitOK, nil)
	n.Failed(n.RunIn(oneChanged, limited...), cli.ExitOK, nil)
	n.Failed(n.RunIn(twoChanged, limited...), cli.ExitData, []string{refusal})
	n.Failed(n.RunIn("a 3\nb 3\n", append(limited, "--merge")...), cli.ExitData, []string{refusal})
	n.Failed(n.RunIn(twoChanged, append(limited, "--force")...), cli.ExitOK, nil)
	n.Fails(cli.ExitUsage, []string{"want a percentage"}, "table", "import", "t", file, "--max-change", "much")

	help := n.OK("help", "agent") + n.OK("help", "table", "import") + n.OK("help", "table", "watch-file")
	if strings.Contains(help, "max-change") || strings.Contains(help, "log-store") {
		t.Errorf("help:\n%s", help)
	}
}

// TestFormat0_CacheOrder ensures that a cache loses its oldest entries first after a restore. Only raft's own snapshots have
// the order: here it is c, a, b. The second restore replaces a cache that has the same entries in another order.
func TestFormat0_CacheOrder(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	for range 2 {
		n.Restore("../../../fsm/testdata/format0.snapshot")
		for _, step := range [][2]string{{"x", "abx"}, {"a", "abx"}, {"y", "axy"}, {"b", "aby"}, {"a", "aby"}, {"c", "abc"}} {
			n.OK("put", "cache", step[0], "seen")
			if got := strings.ReplaceAll(n.OK("list", "cache"), "\tseen\n", ""); got != step[1] {
				t.Fatalf("after a put of %s the keys are %s, want %s", step[0], got, step[1])
			}
		}
	}
}
