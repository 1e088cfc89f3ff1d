package snapshotcmd

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cluster/clustertest"
	"postraft/cmd/internal/cli/app"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
)

// TestSave_OnlyCaches ensures that a rebuilt cluster does not replace the backup of its aliases just because Postfix has filled a cache.
func TestSave_OnlyCaches(t *testing.T) {
	node := clustertest.New(t, 1).Leader()
	cache := &fsm.Create{
		Table:    "verify_cache",
		Type:     dict.TypeHash,
		Settings: dict.Settings{MaxEntries: 10, WriteDeadline: dict.CacheWriteDeadline},
	}
	if _, err := node.Apply(t.Context(), &fsm.Command{Body: cache}); err != nil {
		t.Fatal(err)
	}
	node.Put("verify_cache", "ann@example.com", "0:0:17:250 ok")
	onlyCaches := snapshotOf(t, node)
	node.Create("virtual")
	node.Put("virtual", "info@example.com", "ann@example.com")
	withAliases := snapshotOf(t, node)

	// A snapshot may replace one of the same or a lower rank.
	path := filepath.Join(t.TempDir(), "nightly")
	for i, snapshot := range [][]byte{onlyCaches, onlyCaches, withAliases} {
		if err := runSave(t, snapshot, path); err != nil {
			t.Fatalf("save %d: %v", i+1, err)
		}
	}

	err := runSave(t, onlyCaches, path)
	if err == nil || !strings.Contains(err.Error(), "no permanent entries") {
		t.Errorf("got %v, want a refusal", err)
	}
	saved, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(saved, withAliases) {
		t.Error("the backup of the aliases is lost")
	}
}

func snapshotOf(t *testing.T, node *clustertest.Node) []byte {
	t.Helper()
	var snapshot bytes.Buffer
	if err := fsm.WriteSnapshot(&snapshot, node.FSM().State(), fsm.SnapshotHeader{}); err != nil {
		t.Fatal(err)
	}
	return snapshot.Bytes()
}

// runSave runs "snapshot save" against an agent that sends the given snapshot.
func runSave(t *testing.T, snapshot []byte, path string) error {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(api.VersionHeader, api.Version)
		w.Write(snapshot)
	}))
	defer agent.Close()
	a := app.New(app.Config{Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: io.Discard})
	a.APIURL = agent.URL
	a.RunDir = t.TempDir()
	a.Timeout = testkit.Patience

	cmd := newSaveCommand(a)
	cmd.SetArgs([]string{path})
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	return cmd.ExecuteContext(t.Context())
}
