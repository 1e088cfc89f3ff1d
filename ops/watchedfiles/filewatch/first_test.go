package filewatch

import (
	"context"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/source/filestate"
	"postraft/ops/source/sourcesync"
	"postraft/ops/tables"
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

// An overtakenImporter lets another write precede the first import that is no dry run.
type overtakenImporter struct {
	tables.Importer
	otherWrite func()
}

func (o *overtakenImporter) Import(
	ctx context.Context, table string, opts tables.ImportOptions, entries iter.Seq2[[]byte, []byte],
) (tables.ImportResult, error) {
	if !opts.DryRun && o.otherWrite != nil {
		o.otherWrite()
		o.otherWrite = nil
	}
	return o.Importer.Import(ctx, table, opts, entries)
}

// TestFirstImport_TwoWatchers ensures that of two watchers that start together, the slower one counts as having imported an equal file, and
// never overwrites a different one.
func TestFirstImport_TwoWatchers(t *testing.T) {
	for otherValue, wantImported := range map[string]bool{"1": true, "2": false} {
		testkit.Simulate(t, func(t *testing.T) {
			node := clustertest.New(t, 1).Leader()
			session := service.New(service.Config{Node: node.Node, Sources: sourcesync.New(sourcesync.Config{})}).Session(auth.Job())
			path := filepath.Join(t.TempDir(), "virtual")
			if err := os.WriteFile(path, []byte("a 1\n"), 0o644); err != nil {
				t.Fatal(err)
			}
			otherWrite := func() {
				node.Create("t")
				node.Put("t", "a", otherValue)
			}
			watcher := Watcher{
				Table:      "t",
				Path:       path,
				To:         &overtakenImporter{Importer: session, otherWrite: otherWrite},
				Logger:     slog.New(slog.DiscardHandler),
				SaveDigest: func(string) error { return nil },
			}

			err := watcher.importFile(t.Context())
			if (err == nil) != wantImported || watcher.isFirstImport() == wantImported {
				t.Errorf("after another import of %s: error %v, digest %q", otherValue, err, watcher.ImportedDigest)
			}
			node.Want("t", "a", otherValue)
		})
	}
}

// TestFirstImport_RebuiltCluster ensures that a published file neither creates its table in an empty cluster, nor overwrites the table that
// is then restored, and that it is published again once the two are equal.
func TestFirstImport_RebuiltCluster(t *testing.T) {
	s := newSites(t)(t, "table")
	s.SaveDigest = func(string) error { return nil }
	wantRefusal := func(content string) {
		t.Helper()
		if s.content() != content || !strings.Contains(s.warning(), "adopt --apply --keep --watch "+s.Table) {
			t.Fatalf("table: %s; warning: %s", s.content(), s.warning())
		}
	}
	s.prepare(filestate.Poll{IsPublished: true})
	s.settle("a 1\n")
	wantRefusal("no table")

	opstest.Import(t, s.node, s.Table, opstest.Pairs("a", "1", "newer", "1"))
	s.prepare(filestate.Poll{IsPublished: true, WasRestored: true})
	s.wait(1)
	wantRefusal("a=1 newer=1 ")

	s.settle("a 1\nnewer 1\n")
	if s.warning() != "" {
		t.Errorf("an equal file causes the warning: %s", s.warning())
	}
}
