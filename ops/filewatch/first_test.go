package filewatch

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"postraft/cluster/clustertest"
	"postraft/dict/testkit"
	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/service"
	"postraft/ops/sourcesync"
)

// TestFirstImport_AfterMigration ensures that an edited original replaces its table only if nobody has changed that since the migration.
func TestFirstImport_AfterMigration(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := clustertest.New(t, 1).Leader()
		logger := slog.New(slog.DiscardHandler)
		session := service.New(service.Config{Node: node.Node, Sources: sourcesync.New(sourcesync.Config{})}).Session(auth.Job())
		path := filepath.Join(t.TempDir(), "virtual")
		importText := func(w *Watcher, text string) error {
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
			return w.importFile(t.Context())
		}
		operator := Watcher{Table: "t", Path: path, To: session, Logger: logger}
		watcher := operator
		setTable := func(text string) {
			if err := importText(&operator, text); err != nil {
				t.Fatal(err)
			}
		}
		setTable("a 1\nb 1\n")
		watcher.AdoptedDigest = operator.ImportedDigest
		watcher.SaveDigest = func(string) error { return nil }

		setTable("a 1\nb 1\nnewer 1\n")
		for _, text := range []string{"a 2\nb 1\n", "a 3\nb 1\n"} {
			if err := importText(&watcher, text); !api.HasKind(err, api.Changed) {
				t.Errorf("the import of %q: %v", text, err)
			}
			node.Want("t", "newer", "1")
		}

		setTable("a 1\nb 1\n")
		if err := importText(&watcher, "a 2\nb 1\n"); err != nil {
			t.Error(err)
		}
		node.Want("t", "a", "2")
	})
}
