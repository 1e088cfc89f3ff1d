package filewatch

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/fsm"
)

// TestWatcher_FoldsLikeItsTable ensures that the keys of a file are folded as lookups in the existing table fold them.
func TestWatcher_FoldsLikeItsTable(t *testing.T) {
	for noUTF8, want := range map[bool]string{false: "üa=1 ", true: "Üa=1 "} {
		testkit.Simulate(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "source")
			if err := os.WriteFile(path, []byte("ÜA 1\n"), 0o644); err != nil {
				t.Fatal(err)
			}
			table := fsm.TableInfo{Name: "t", Type: dict.TypeHash}
			table.Settings.NoUTF8 = noUTF8
			to := &importer{tables: []fsm.TableInfo{table}}

			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			watcher := &Watcher{Table: "t", Path: path, To: to, Logger: slog.New(slog.DiscardHandler), Poll: time.Second}
			watcher.Run(ctx)

			if got, _ := to.get(); got != want {
				t.Errorf("with NoUTF8 %v: got %q, want %q", noUTF8, got, want)
			}
		})
	}
}
