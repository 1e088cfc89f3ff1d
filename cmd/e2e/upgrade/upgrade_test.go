package upgrade

import (
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"postraft/cluster/peer"
	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

// interfacesDir has the recorded interfaces of the last release. No others are promised.
const interfacesDir = "testdata/interfaces"

// proposeRequest is the kind of the request with which a node sends a command to the leader.
const proposeRequest = 1

// farFuture is the expiry of the temporary entries in the test data.
const farFuture = "2099-01-31T12:00:00Z"

// TestUpgrade ensures that this version reads what each released version has left in testdata: a data directory, a snapshot
// file, and the request in which a node sends a change to the leader. "make testdata" writes these files.
func TestUpgrade(t *testing.T) {
	if to := os.Getenv("TESTDATA"); to != "" {
		writeTestdata(t, filepath.Join("testdata", to))
	}
	directories, err := filepath.Glob("testdata/*/data")
	if err != nil || len(directories) == 0 {
		t.Fatal("no data of earlier releases", err)
	}
	for _, data := range directories {
		from := filepath.Dir(data)
		t.Run(filepath.Base(from), func(t *testing.T) {
			t.Parallel()
			dir := kit.ShortDir(t)
			if err := os.CopyFS(filepath.Join(dir, "data"), os.DirFS(data)); err != nil {
				t.Fatal(err)
			}
			secret := trust.NewSecret()
			clitest.WriteFile(t, filepath.Join(dir, "secret"), []byte(secret))
			want := string(clitest.ReadFile(t, filepath.Join(from, "tables")))
			n := clitest.StartAgentIn(t, dir)
			if got := n.Everything(); got != want {
				t.Errorf("tables in the data directory:\n%s\nwant\n%s", got, want)
			}
			if reads := filepath.Join(from, "reads.jsonl"); isFile(reads) {
				replay(t, n, reads, []string{"age_ms"})
			}
			if got := n.Run("get", "virtual", "later"); got.Code != cli.ExitNotFound {
				t.Errorf("get: %+v", got)
			}
			ask(t, n.Object("status"), secret, proposeRequest, clitest.ReadFile(t, filepath.Join(from, "request")))
			if got := n.OK("get", "virtual", "later"); got != "by request\n" {
				t.Errorf("after the request: %q", got)
			}
			n.Restore(filepath.Join(from, "snapshot"))
			if got := n.Everything(); got != want {
				t.Errorf("tables in the snapshot:\n%s\nwant\n%s", got, want)
			}
		})
	}
}

func isFile(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// TestUpgrade_Back ensures that an agent does not touch data in a format of a newer version, and says what to do.
func TestUpgrade_Back(t *testing.T) {
	t.Parallel()
	dir := kit.ShortDir(t)
	clitest.WriteFile(t, filepath.Join(dir, "secret"), []byte(trust.NewSecret()))
	clitest.WriteFile(t, filepath.Join(dir, "version"), []byte("2.1.3 99\n"))
	agent := clitest.StartChild(t, []string{clitest.AsVersion + "=1.0.0"}, "agent", "--name", "n1",
		"--data-dir", dir, "--run-dir", filepath.Join(dir, "run"), "--secret-file", filepath.Join(dir, "secret"),
		"--bind", testkit.FreePort(t), "--gossip", testkit.FreePort(t), "--bootstrap-expect", "1", "--http", "")
	if code := agent.Exit(); code != cli.ExitConfig {
		t.Errorf("exit %d", code)
	}
	want := "postraft 2.1.3 wrote the data in " + dir + ", and this version (1.0.0) cannot read it; reinstall 2.1.3"
	if err := agent.Said(want); err != nil {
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
	t.Setenv(clitest.AsVersion, filepath.Base(to))
	n := clitest.StartAgent(t)
	n.RunIn("info@example.com alice\nold 1\n", "table", "import", "virtual", "-")
	n.RunIn("192.0.2.0/24 OK\n", "table", "import", "--type", "cidr", "clients", "-")
	n.RunIn("/^x/ REJECT\n", "table", "import", "--type", "pcre", "senders", "-")
	n.OK("table", "create", "cache", "--expire-after", "1000h")
	n.OK("put", "cache", "192.0.2.1", "seen")
	n.OK("put", "virtual", "fair@example.com", "alice", "--expires", farFuture, "--note", "in the snapshot")
	n.OK("put", "clients", "198.51.100.0/24", "REJECT", "--note", "listed")
	n.OK("table", "set", "clients", "--on-problem", "ignore")
	n.OK("token", "create", "desk", "--write", "--domain", "example.com", "--table", "virtual")
	deploy(t, n.CLI, "deployed_early")
	n.Child.End(syscall.SIGTERM)
	n.OK("recover", "--data-dir", filepath.Join(n.Dir, "data"), "--name", "n1", "--yes") // makes a snapshot
	n = clitest.StartAgentIn(t, n.Dir)
	n.RunIn("info@example.com alice, bob\nnew 1\n", "table", "import", "virtual", "-")
	n.OK("put", "virtual", "Put@example.com", "carol")
	n.OK("delete", "virtual", "new")
	n.OK("put", "cache", "192.0.2.2", "seen")
	n.OK("table", "rename", "senders", "from")
	n.OK("put", "virtual", "put@example.com", "carol", "--note", "in the log")
	n.OK("put", "virtual", "put@example.com", "dora", "--expires", farFuture)
	n.OK("put", "virtual", "brief@example.com", "emil", "--expires", "2s")
	n.Finds("virtual", "brief@example.com", "")
	n.OK("put", "clients", "192.0.2.9", "REJECT", "--expires", farFuture)
	n.OK("put", "clients", "203.0.113.0/24", "OK")
	n.RunIn("key,value,note\nnoted@example.com,alice,imported\n", "table", "import", "virtual", "-", "--merge", "--format", "csv")
	n.OK("replace", "alice", "ann")
	n.OK("table", "set", "virtual", "--on-problem", "refuse")
	deploy(t, n.CLI, "deployed_late")
	if err := os.MkdirAll(to, 0o755); err != nil {
		t.Fatal(err)
	}
	n.OK("snapshot", "save", filepath.Join(to, "snapshot"))
	earlierReads, _ := filepath.Glob("testdata/*/reads.jsonl")
	for _, path := range earlierReads {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	clitest.WriteFile(t, filepath.Join(to, "reads.jsonl"), record(t, n, "testdata/reads"))
	clitest.WriteFile(t, filepath.Join(interfacesDir, "requests.jsonl"), record(t, clitest.StartAgent(t), "testdata/commands"))
	clitest.WriteFile(t, filepath.Join(to, "tables"), []byte(n.Everything()))
	n.Child.End(syscall.SIGTERM)
	if err := os.CopyFS(filepath.Join(to, "data"), os.DirFS(filepath.Join(n.Dir, "data"))); err != nil {
		t.Fatal(err)
	}
	clitest.TrimLog(t, filepath.Join(to, "data"))
	clitest.WriteFile(t, filepath.Join(to, "request"), fsm.EncodeCommand(&fsm.Command{
		ID: fsm.WriteID{Session: fsm.ID{1}, Seq: 1}, Origin: fsm.Origin{Node: "n2", Way: fsm.WayCommand},
		Body: &fsm.Write{Ops: []fsm.Op{{Kind: fsm.OpUpdate, Way: fsm.WayCommand, Table: "virtual", Key: []byte("later"),
			Value: []byte("by request")}}},
	}))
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

// deploy applies a table and then changes it, so that it has a stored base that differs from its entries.
func deploy(t *testing.T, node clitest.CLI, table string) {
	dir := t.TempDir()
	clitest.WriteFile(t, filepath.Join(dir, table), []byte("key applied\n"))
	if result := node.Run("apply", dir); result.Code != cli.ExitOK {
		t.Fatalf("apply %s: %+v", table, result)
	}
	node.OK("put", table, "key", "changed")
}
