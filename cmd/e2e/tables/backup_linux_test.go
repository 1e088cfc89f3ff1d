package tables

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
)

// TestSnapshotSave_RebuiltCluster ensures that neither an empty cluster nor one with only bans and caches replaces a real backup.
func TestSnapshotSave_RebuiltCluster(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	nightly := filepath.Join(t.TempDir(), "nightly")
	n.OK("snapshot", "save", nightly)
	n.OK("snapshot", "save", nightly) // An empty snapshot may be replaced by another.
	n.RunIn("info@example.com ann@example.org\n", "table", "import", "virtual", "-")
	n.OK("snapshot", "save", nightly)
	backup := clitest.ReadFile(t, nightly)

	for _, step := range [][]string{
		{"table", "drop", "virtual"},
		{"token", "create", "monitor"},
		{"table", "create", "banned"},
		{"ban", "banned", "192.0.2.7", "REJECT", "--for", "1h", "--jail", "sasl", "--host", "mx1"},
		{"table", "create", "cache"},
		{"table", "set", "cache", "--max-entries", "10"},
		{"put", "cache", "ann@example.org", "0:0:0:ok"},
	} {
		if r := n.Run(step...); r.Code != cli.ExitOK {
			t.Fatalf("%v: %+v", step, r)
		}
		n.Fails(cli.ExitUsage, []string{"postraft snapshot restore " + nightly, "--force"}, "snapshot", "save", nightly)
	}
	if !bytes.Equal(clitest.ReadFile(t, nightly), backup) {
		t.Fatal("the backup has changed")
	}
	n.OK("snapshot", "save", nightly, "--force")
	n.OK("snapshot", "save", nightly) // A site that only has bans and caches keeps its backups current.
}

// TestSnapshotRestore_AsksFirst ensures that a person is told what a restore breaks before it is committed, and that a script is
// warned but not stopped.
func TestSnapshotRestore_AsksFirst(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(kit.ShortDir(t), "proxymap")
	n := clitest.StartAgent(t, "--proxymap-socket", socket, "--approve-all-raft", "--mail-version", "3.7")
	backup := filepath.Join(t.TempDir(), "backup")
	n.RunIn("a 1\nb 1\n", "table", "import", "virtual", "-")
	n.OK("snapshot", "save", backup)
	const question = "Type yes"
	const inUse = "Postfix looks up table senders on n1"

	n.OK("delete", "virtual", "b")
	if r := n.RunOnTerminal("", "snapshot", "restore", backup); r.Code != cli.ExitOK || strings.Contains(r.Out, question) {
		t.Errorf("a restore that only adds: %+v", r)
	}

	postfix := clitest.DialProxymap(t, socket)
	addSenders := func() {
		n.RunIn("spam.example REJECT\n", "table", "import", "senders", "-")
		postfix.Lookup("raft:senders", "example.net")
	}
	addSenders()
	r := n.RunOnTerminal("no", "snapshot", "restore", backup)
	beforeQuestion, _, wasAsked := strings.Cut(r.Out, question)
	if r.Code != cli.ExitUsage || !wasAsked {
		t.Errorf("a person who says no: %+v", r)
	}
	clitest.Has(t, beforeQuestion, inUse, "senders: 0 added, 0 changed, 1 removed")
	n.OK("table", "info", "senders")

	for name, restore := range map[string]func() clitest.Result{
		"yes":    func() clitest.Result { return n.RunOnTerminal("yes", "snapshot", "restore", backup) },
		"--yes":  func() clitest.Result { return n.RunOnTerminal("", "snapshot", "restore", backup, "--yes") },
		"script": func() clitest.Result { return n.RunIn(string(clitest.ReadFile(t, backup)), "snapshot", "restore", "-") },
	} {
		addSenders()
		if r := restore(); r.Code != cli.ExitOK || strings.Count(r.Out+r.Err, inUse) != 1 {
			t.Errorf("%s: %+v", name, r)
		}
		n.Fails(cli.ExitNotFound, nil, "table", "info", "senders")
	}
}

// TestSnapshotRestore_SaysEachThingOnce ensures that a terminal gets each count and each warning once, and no line for an unchanged table.
func TestSnapshotRestore_SaysEachThingOnce(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	backup := filepath.Join(dir, "backup")
	file := filepath.Join(dir, "file")
	clitest.WriteFile(t, file, []byte("a 1\n"))
	n := clitest.StartAgent(t, "--source", "synced={command:/bin/echo a 1}", "--watch-file", "watched="+file)
	n.OK("source", "sync", "synced")
	testkit.Eventually(t, "the file is imported", func() error {
		if r := n.Run("get", "watched", "a"); r.Code != cli.ExitOK {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	n.RunIn("a 1\n", "table", "import", "edited", "-")
	n.RunIn("a 1\n", "table", "import", "untouched", "-")
	n.OK("snapshot", "save", backup)
	testkit.Eventually(t, "the leader has reported the watched file", func() error {
		if r := n.Run("snapshot", "restore", backup, "--dry-run"); !strings.Contains(r.Err, "table watched is") {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})

	for _, flags := range [][]string{nil, {"--yes"}} {
		n.OK("put", "edited", "b", "2")
		r := n.RunOnTerminal("yes", append([]string{"snapshot", "restore", backup}, flags...)...)
		for _, want := range []string{"edited: 0 added, 0 changed, 1 removed", "warning: table synced is", "warning: table watched is",
			"Restored 4 tables.", "To undo"} {
			if strings.Count(r.Out, want) != 1 {
				t.Errorf("%v: want %q once: %+v", flags, want, r)
			}
		}
		if r.Code != cli.ExitOK || strings.Contains(r.Out, "untouched") {
			t.Errorf("%v: %+v", flags, r)
		}
	}
}

// A runaway is an input that never ends.
type runaway struct {
	format string // of a line, with a verb for its number
	buffer bytes.Buffer
	lines  int
	bytes  int
}

func (r *runaway) Read(p []byte) (int, error) {
	if r.bytes > 64<<20 {
		return 0, io.ErrUnexpectedEOF // The test has failed, and must not exhaust the memory.
	}
	for r.buffer.Len() < len(p) {
		r.lines++
		fmt.Fprintf(&r.buffer, r.format, r.lines)
	}
	r.bytes += len(p)
	return r.buffer.Read(p)
}

// TestInput_Limit ensures that each command stops reading at the limit of the agent, and refuses a larger file unread.
func TestInput_Limit(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const limit = 18 << 20
	n := clitest.StartAgent(t, "--max-table-bytes", "9M")
	n.OK("table", "create", "t")
	long := strings.Repeat("x", 2000)
	huge := filepath.Join(t.TempDir(), "huge")
	clitest.WriteFile(t, huge, nil)
	kit.Must(t, os.Truncate(huge, limit+1))

	for _, test := range []struct{ command, line string }{
		{command: "table import t", line: "user%d@example.com " + long + "\n"},
		{command: "table import t --lenient", line: "# %d " + long + "\n"},
		{command: "table import t --format csv", line: "user%d@example.com," + long + "\n"},
		{command: "table import rules --type regexp", line: "/^%d$/ REJECT " + long + "\n"},
		{command: "table diff t", line: "user%d@example.com " + long + "\n"},
		{command: "snapshot restore", line: "%d" + long},
	} {
		input := &runaway{format: test.line}
		for _, name := range []string{"-", huge} {
			var out opstest.Log
			args := append(strings.Fields(test.command), name, "--run-dir", n.RunDir)
			code := cli.Run(t.Context(), args, cli.Config{Stdin: input, Stdout: &out, Stderr: &out})
			if code != cli.ExitTempFail || !strings.Contains(out.String(), "the limit of 18.0 MB") || input.bytes > limit+8<<20 {
				t.Errorf("%s %s: exit %d after %d bytes: %.300s", test.command, name, code, input.bytes, &out)
			}
		}
	}
}

// TestSnapshots_Automatic ensures that bans leave the automatic snapshot from before a mistake alone, and that a rebuilt cluster with
// only bans adds none to the series.
func TestSnapshots_Automatic(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	dir := t.TempDir()
	settings := []string{"--snapshot-dir", dir, "--snapshot-every", "1s", "--snapshot-keep", "3"}
	list := func() []string {
		files, _ := filepath.Glob(filepath.Join(dir, "*.snapshot"))
		return files
	}
	saveAfter := func(n *clitest.Node, args ...string) {
		index := fmt.Sprint("Z-", n.Object(args...)["index"], "-")
		testkit.Eventually(t, "the change is saved", func() error {
			if files := list(); len(files) > 3 || !strings.Contains(fmt.Sprint(files), index) {
				return fmt.Errorf("the files are %v", files)
			}
			return nil
		})
	}
	ban := func(i int) []string {
		return []string{"put", "banned", fmt.Sprint("192.0.2.", i), "REJECT", "--expires", "1h"}
	}

	n := clitest.StartAgent(t, settings...)
	n.OK("table", "create", "banned")
	n.OK("table", "create", "virtual")
	saveAfter(n, "put", "virtual", "info@example.com", "ann@example.org")
	beforeMistake := list()[0]
	saveAfter(n, "put", "virtual", "info@example.com", "mistake@example.org")
	for i := range 3 {
		saveAfter(n, ban(i)...)
	}
	series := list()
	if series[0] != beforeMistake {
		t.Errorf("%s is not among %v", beforeMistake, series)
	}
	n.Kill()

	rebuilt := clitest.StartAgent(t, settings...)
	rebuilt.OK("table", "create", "banned")
	rebuilt.OK(ban(1)...)
	due := time.Now().Add(time.Second)
	rebuilt.AwaitStatus("the agent has considered a snapshot", func(status api.Status) error {
		if !status.Snapshots.Current.After(due) {
			return fmt.Errorf("its snapshots are %+v", status.Snapshots)
		}
		return nil
	})
	if files := list(); !slices.Equal(files, series) {
		t.Errorf("the rebuilt cluster has changed %v to %v", series, files)
	}
}
