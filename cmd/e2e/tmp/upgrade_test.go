package tmp

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	command "postraft/cmd/internal/cli"

	"postraft/cluster/peer"
	"postraft/cluster/trust"
	"postraft/dict/testkit"
	"postraft/fsm"
)

// proposeRequest is the kind of the request with which a node sends a command to the leader.
const proposeRequest = 1

// TestUpgrade ensures that this version reads what each released version has left in testdata: a data directory, a snapshot
// file, and the request in which a node sends a change to the leader. "make testdata" writes these files.
func TestUpgrade(t *testing.T) {
	if to := os.Getenv("TESTDATA"); to != "" {
		writeTestdata(t, filepath.Join("testdata", to))
	}
	versions, err := filepath.Glob("testdata/[0-9]*")
	if err != nil || len(versions) == 0 {
		t.Fatal("no data of former versions", err)
	}
	for _, from := range versions {
		t.Run(filepath.Base(from), func(t *testing.T) {
			t.Parallel()
			dir := shortDir(t)
			if err := os.CopyFS(filepath.Join(dir, "data"), os.DirFS(filepath.Join(from, "data"))); err != nil {
				t.Fatal(err)
			}
			secret := trust.NewSecret()
			writeFile(t, filepath.Join(dir, "secret"), []byte(secret))
			want := string(readFile(t, filepath.Join(from, "tables")))
			n := startAgentIn(t, dir)
			if got := n.everything(); got != want {
				t.Errorf("tables in the data directory:\n%s\nwant\n%s", got, want)
			}
			if got := n.run("get", "virtual", "later"); got.code != command.ExitNotFound {
				t.Errorf("get: %+v", got)
			}
			ask(t, n.object("status"), secret, proposeRequest, readFile(t, filepath.Join(from, "request")))
			if got := n.ok("get", "virtual", "later"); got != "by request\n" {
				t.Errorf("after the request: %q", got)
			}
			n.ok("snapshot", "restore", filepath.Join(from, "snapshot"))
			if got := n.everything(); got != want {
				t.Errorf("tables in the snapshot:\n%s\nwant\n%s", got, want)
			}
		})
	}
}

// TestUpgrade_Back ensures that an agent does not touch data in a format of a newer version, and says what to do.
func TestUpgrade_Back(t *testing.T) {
	t.Parallel()
	dir := shortDir(t)
	writeFile(t, filepath.Join(dir, "secret"), []byte(trust.NewSecret()))
	writeFile(t, filepath.Join(dir, "version"), []byte("2.1.3 99\n"))
	agent := startChild(t, []string{"POSTRAFT_CONFIG=" + os.DevNull, asVersion + "=1.0.0"}, "agent", "--name", "n1",
		"--data-dir", dir, "--run-dir", filepath.Join(dir, "run"), "--secret-file", filepath.Join(dir, "secret"),
		"--bind", testkit.FreePort(t), "--gossip", testkit.FreePort(t), "--bootstrap-expect", "1", "--http", "")
	if code := agent.exit(); code != command.ExitConfig {
		t.Errorf("exit %d", code)
	}
	want := "postraft 2.1.3 has written the data in " + dir + ", and this version 1.0.0 cannot read them; install 2.1.3 again"
	if err := agent.said(want); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "id")); err == nil {
		t.Error("the node was started")
	}
}

// writeTestdata writes what this version leaves. The data directory has a raft snapshot and log entries after it.
func writeTestdata(t *testing.T, to string) {
	if err := os.RemoveAll(to); err != nil {
		t.Fatal(err)
	}
	t.Setenv(asVersion, filepath.Base(to))
	n := startAgent(t)
	n.runIn("info@example.com alice\nold 1\n", "table", "import", "virtual", "-")
	n.runIn("192.0.2.0/24 OK\n", "table", "import", "--type", "cidr", "clients", "-")
	n.runIn("/^x/ REJECT\n", "table", "import", "--type", "pcre", "senders", "-")
	n.ok("table", "create", "cache", "--expire-after", "1000h")
	n.ok("put", "cache", "192.0.2.1", "seen")
	n.child.end(syscall.SIGTERM)
	n.ok("recover", "--data-dir", filepath.Join(n.dir, "data"), "--name", "n1", "--yes") // makes a snapshot
	n = startAgentIn(t, n.dir)
	n.runIn("info@example.com alice, bob\nnew 1\n", "table", "import", "virtual", "-")
	n.ok("put", "virtual", "Put@example.com", "carol")
	n.ok("delete", "virtual", "new")
	n.ok("put", "cache", "192.0.2.2", "seen")
	n.ok("table", "rename", "senders", "from")
	if err := os.MkdirAll(to, 0o755); err != nil {
		t.Fatal(err)
	}
	n.ok("snapshot", "save", filepath.Join(to, "snapshot"))
	writeFile(t, filepath.Join(to, "tables"), []byte(n.everything()))
	n.child.end(syscall.SIGTERM)
	if err := os.CopyFS(filepath.Join(to, "data"), os.DirFS(filepath.Join(n.dir, "data"))); err != nil {
		t.Fatal(err)
	}
	logs, _ := filepath.Glob(filepath.Join(to, "data", "wal", "*"))
	for _, path := range logs { // the files of the log end with room for more
		log := readFile(t, path)
		writeFile(t, path, log[:len(bytes.TrimRight(log, "\x00"))+64]) // the last entry may end with zeros too
	}
	writeFile(t, filepath.Join(to, "request"), fsm.EncodeCommand(&fsm.Command{
		ID: fsm.WriteID{Session: fsm.ID{1}, Seq: 1}, Origin: fsm.Origin{Node: "n2", Way: fsm.WayCommand},
		Body: &fsm.Write{Ops: []fsm.Op{{Kind: fsm.OpUpdate, Way: fsm.WayCommand, Table: "virtual", Key: []byte("later"),
			Value: []byte("by request")}}},
	}))
}

// everything returns all tables, as source text.
func (c cli) everything() string {
	var tables []struct{ Name string }
	c.document(&tables, "table", "list")
	var all strings.Builder
	for _, table := range tables {
		all.WriteString("== " + table.Name + "\n" + c.ok("table", "export", table.Name))
	}
	return all.String()
}

// ask sends the node with this status a request of another node.
func ask(t *testing.T, status map[string]any, secret string, kind byte, payload []byte) {
	t.Helper()
	identity, err := trust.New(trust.Config{ID: "n2/0123456789abcdef", Protocols: peer.Protocols(), Secrets: trust.Secrets{secret}})
	if err != nil {
		t.Fatal(err)
	}
	port, err := peer.Listen(peer.Config{Bind: "127.0.0.1:0", Host: "127.0.0.1", Identity: identity,
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	to := status["address"].(string) + "#" + status["id"].(string)
	if _, err := port.Ask(t.Context(), to, kind, payload); err != nil {
		t.Errorf("request %d: %v", kind, err)
	}
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func writeFile(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}
