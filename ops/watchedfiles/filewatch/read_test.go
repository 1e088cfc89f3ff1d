package filewatch

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/budget"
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

// A hookedClock calls a function whenever it is read. The parser reads it for an expiry in a CSV file, so a test can act during the parsing.
type hookedClock func()

func (hook hookedClock) Now() time.Time {
	hook()
	return time.Now()
}

// TestWatcher_FileChangesWhileParsed ensures that the result of parsing is discarded if a script has written to the file meanwhile.
func TestWatcher_FileChangesWhileParsed(t *testing.T) {
	const (
		firstPart  = "key,value,expires\nann,OK,\nguest,OK,7d\n"
		secondPart = "bob,OK,\n"
		lastPart   = "carl,OK,\n"
	)
	s := newSites(t)(t, "table.csv")
	s.settle(firstPart + secondPart + lastPart)

	hasWritten := false
	s.Options.Clock = hookedClock(func() {
		if !hasWritten {
			hasWritten = true
			s.write(os.O_APPEND, secondPart)
		}
	})
	s.settle(firstPart)
	if !hasWritten {
		t.Fatal("the parser has not read the clock")
	}
	if !s.has("carl=") || s.warning() != "" {
		t.Fatalf("a part of the file was imported: %s; warning: %s", s.content(), s.warning())
	}

	s.write(os.O_APPEND, lastPart+"dora,OK,\n")
	s.wait(1 + pollsUntilStable)
	if !s.has("carl=") || !s.has("dora=") {
		t.Errorf("the finished file was not imported: %s; warning: %s", s.content(), s.warning())
	}
}

// TestWatcher_OnShortage ensures that a file is imported if it fits the budget once OnShortage has freed memory.
func TestWatcher_OnShortage(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "source")
		if err := os.WriteFile(path, []byte("a "+strings.Repeat("x", 100_000)+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		inUse := int64(200 << 20)
		to := &importer{}
		watcher := &Watcher{
			Table:      "t",
			Path:       path,
			To:         to,
			Logger:     slog.New(slog.DiscardHandler),
			Poll:       time.Second,
			Budget:     budget.New(budget.Config{Limit: 100 << 20, InUse: func() int64 { return inUse }}),
			OnShortage: func() { inUse = 0 },
		}
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		watcher.Run(ctx)

		if _, count := to.get(); count == 0 {
			t.Error("the file was not imported")
		}
	})
}
