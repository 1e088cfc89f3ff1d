package setup_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cluster/clustertest"
	"postraft/cluster/store"
	"postraft/cmd/internal/setup"
	"postraft/dict/base/testkit"
)

// TestPrepare_CloneNeedsAnotherName ensures that the copy of a running member cannot join under that member's name. The leader would
// never admit it.
func TestPrepare_CloneNeedsAnotherName(t *testing.T) {
	original := clustertest.New(t, 1).Leader()
	request := cloneHost(t, original)
	request.SwitchCluster = true
	request.Invitation = &setup.Invitation{
		Secrets: original.Config.Secrets,
		Gossip:  original.Config.Gossip,
		Members: []setup.Member{{ID: original.ID(), Address: original.Config.Bind, Voter: true}},
	}

	_, err := setup.Prepare(t.Context(), request)
	if err == nil || !strings.Contains(err.Error(), "the name n1 is in use") {
		t.Errorf("under the same name: got %v, want a refusal of that name", err)
	}
	request.Settings["name"] = "n2"
	if _, err := setup.Prepare(t.Context(), request); err != nil {
		t.Errorf("under another name: %v", err)
	}
}

// cloneHost sets up a stopped member with the name and the ID of a node, and returns the request that describes it.
func cloneHost(t *testing.T, original *clustertest.Node) setup.Request {
	t.Helper()
	dir := t.TempDir()
	dataDir := store.Dir(filepath.Join(dir, "data"))
	if err := os.Mkdir(string(dataDir), 0o700); err != nil {
		t.Fatal(err)
	}
	request := setup.Request{
		Config: filepath.Join(dir, "postraft.cf"),
		Settings: setup.Settings{
			"name":     original.Config.Name,
			"data_dir": string(dataDir),
			"run_dir":  filepath.Join(testkit.MemoryDir(t), "run"),
			"bind":     testkit.FreePort(t),
			"gossip":   testkit.FreePort(t),
		},
		Warn: func(text string) { t.Errorf("unexpected warning: %s", text) },
	}
	plan, err := setup.Prepare(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	if err := plan.Write(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := dataDir.Write(store.IDFile, original.ID()); err != nil {
		t.Fatal(err)
	}
	if err := dataDir.Write(store.ReadyMark, ""); err != nil {
		t.Fatal(err)
	}
	return request
}
