package cluster

// These tests damage the data directory of real agents, and follow the advice that the commands print. Package cluster tests the Raft
// files more thoroughly, on a simulated network.

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cluster/store"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

// damageLogAt flips a bit in the log entry that contains a text.
func damageLogAt(t *testing.T, dataDir, text string) {
	t.Helper()
	path := filepath.Join(dataDir, store.LogDir, testkit.ListFiles(t, filepath.Join(dataDir, store.LogDir))[0])
	log := clitest.ReadFile(t, path)
	log[bytes.Index(log, []byte(text))] ^= 1
	clitest.WriteFile(t, path, log)
}

// TestDamage_SingleNode ensures that no command changes a damaged directory, and that the advised steps restore what is readable.
func TestDamage_SingleNode(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	data, complete, partial := n.Path("data"), n.Path("complete.snapshot"), n.Path("partial.snapshot")
	n.RunIn("first 1\n", "table", "import", "t", "-")
	n.OK("put", "t", "second", "2")
	n.OK("put", "t", "third", "3")
	n.Fails(cli.ExitData, []string{"an agent is running", "stop the agent"}, "snapshot", "save", "--data-dir", data, complete)
	awaitBoard(t, data, `"subject":"sources"`)
	n.End(syscall.SIGTERM)

	// Without the watermark, all entries lie beyond it.
	kit.Must(t, os.Remove(filepath.Join(data, "applied")))
	clitest.Has(t, n.OK("snapshot", "save", "--data-dir", data, complete), "contains every write")

	damageLogAt(t, data, "second")
	before := testkit.FileDigests(t, data)
	n.Start()
	if code := n.Exit(); code != cli.ExitConfig {
		t.Errorf("the agent has exited with %d", code)
	}
	advice := []string{"is damaged", "nothing was changed", "postraft snapshot save --data-dir " + data}
	clitest.Has(t, n.Out.String(), advice...)
	n.Fails(cli.ExitData, advice, "recover", "--yes", "--data-dir", data)
	n.Fails(cli.ExitUsage, []string{"are missing", "choose another file"}, "snapshot", "save", "--force", "--data-dir", data, complete)
	clitest.Has(t, n.OK("snapshot", "export", complete, "t"), "first", "second", "third")
	n.Fails(cli.ExitUsage, []string{"inside the data directory"}, "snapshot", "save", "--data-dir", data, filepath.Join(data, "new"))
	saved := n.Run("snapshot", "save", "--data-dir", data, partial)
	clitest.Has(t, saved.Out, "The snapshot is incomplete", "standby copy")
	clitest.Has(t, saved.Err, "the tables come from the standby copy", "it was current at", "lacks the API tokens", "postraft apply")
	if after := testkit.FileDigests(t, data); after != before {
		t.Errorf("the directory has changed from\n%s\nto\n%s", before, after)
	}

	kit.Must(t, os.Truncate(filepath.Join(data, "standby"), 30))
	fromLog := n.Run("snapshot", "save", "--data-dir", data, n.Path("log.snapshot"))
	clitest.Has(t, fromLog.Out, "later writes are missing")
	clitest.Has(t, fromLog.Err, "the standby copy is unusable")
	clitest.Has(t, n.OK("snapshot", "export", n.Path("log.snapshot"), "t"), "first")

	kit.Must(t, os.Rename(data, data+".old"))
	n.Start()
	n.AwaitReady(1)
	n.Restore(partial)
	n.Finds("t", "first", "1")
	n.Finds("t", "third", "3")
}

// awaitBoard waits until an agent has saved what it knows about the sources, and that contains a text.
func awaitBoard(t *testing.T, dataDir, text string) {
	t.Helper()
	testkit.Eventually(t, "the agent has saved its sources", func() error {
		saved, err := os.ReadFile(filepath.Join(dataDir, "board.json"))
		if !bytes.Contains(saved, []byte(text)) {
			return fmt.Errorf("it has saved %q, %v", saved, err)
		}
		return nil
	})
}

// TestRescue_Sources ensures that a rescued file names the same sources as a backup, or that the command says why it does not.
func TestRescue_Sources(t *testing.T) {
	t.Parallel()
	lists := filepath.Join(t.TempDir(), "lists")
	clitest.WriteFile(t, lists, []byte("k 1\n"))
	n := clitest.StartAgent(t, "--watch-file", "lists="+lists)
	data := n.Path("data")
	n.Finds("lists", "k", "1")
	awaitBoard(t, data, `"registrations"`)
	n.OK("snapshot", "save", n.Path("backup"))
	n.End(syscall.SIGTERM)
	n.OK("snapshot", "save", "--data-dir", data, n.Path("rescued"))

	for _, file := range []string{"backup", "rescued"} {
		saved, err := fsm.ReadSnapshot(bytes.NewReader(clitest.ReadFile(t, n.Path(file))))
		kit.Must(t, err)
		if !maps.Equal(saved.Sources, map[string]string{"lists": "watch_file:" + lists}) {
			t.Errorf("%s has the sources %v", file, saved.Sources)
		}
	}
	kit.Must(t, os.Truncate(filepath.Join(data, "board.json"), 5))
	clitest.Has(t, n.Run("snapshot", "save", "--data-dir", data, n.Path("other")).Err, "sources of the tables could not be recorded")
}

// TestDamage_Repair ensures that one damaged agent of three returns without help, and that its status says so.
func TestDamage_Repair(t *testing.T) {
	t.Parallel()
	relays := clitest.StartRelays(t, 3)
	n := relays[2]
	n.RunIn("first 1\n", "table", "import", "t", "-")
	n.OK("put", "t", "second", "2")
	n.End(syscall.SIGTERM)
	relays[0].OK("put", "--timeout", "1m", "t", "third", "3")

	damageLogAt(t, n.Path("data"), "first")
	n.Start()
	n.AwaitReady(2)
	n.Finds("t", "first", "1")
	n.Finds("t", "third", "3")
	clitest.Has(t, n.OK("status"), "set its damaged data aside", "check the disk", filepath.Join(n.Path("data"), "damaged-"))
}

// TestDamage_AgentFiles ensures that the files which the agent keeps beside the Raft state never cost a write. The agent rebuilds them.
func TestDamage_AgentFiles(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	n := clitest.StartAgent(t, "--api", testkit.FreePort(t))
	data := n.Path("data")
	n.RunIn("k 1\n", "table", "import", "t", "-")
	testkit.Eventually(t, "the agent has written its files", func() error {
		_, standbyErr := os.Stat(filepath.Join(data, "standby"))
		_, boardErr := os.Stat(filepath.Join(data, "board.json"))
		return errors.Join(standbyErr, boardErr)
	})
	n.End(syscall.SIGTERM)

	intact := map[string][]byte{}
	files := slices.DeleteFunc(testkit.ListFiles(t, data), func(file string) bool {
		top, _, _ := strings.Cut(file, "/")
		return slices.Contains(store.StateFiles(), top)
	})
	for _, file := range files {
		intact[file] = clitest.ReadFile(t, filepath.Join(data, file))
	}
	random := rand.New(rand.NewPCG(1, 0))
	for _, file := range files {
		for _, damage := range testkit.Damages() {
			t.Log(file, damage)
			clitest.WriteFile(t, filepath.Join(data, file), intact[file])
			damage.Apply(t, filepath.Join(data, file), random)
			n.Start()
			n.AwaitReady(1)
			n.Finds("t", "k", "1")
			n.End(syscall.SIGTERM)
		}
	}

	// One flipped bit turns the format into that of a later release.
	version, _, _ := strings.Cut(string(intact["version"]), " ")
	clitest.WriteFile(t, filepath.Join(data, "version"), fmt.Appendln(nil, version, 7))
	n.Start()
	n.AwaitReady(1)
}
