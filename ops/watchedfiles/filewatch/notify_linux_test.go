package filewatch

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fsnotify/fsnotify"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/source/filestate"
)

// TestCandidateAfter ensures that a text is announced only after a rename, and a database after any change.
func TestCandidateAfter(t *testing.T) {
	for name, test := range map[string]struct {
		prefix string
		text   string
		events []fsnotify.Op
		want   bool
	}{
		"renamed":               {text: "a 1\n", events: []fsnotify.Op{fsnotify.Create, fsnotify.Chmod}, want: true},
		"created and written":   {text: "a 1\n", events: []fsnotify.Op{fsnotify.Create, fsnotify.Write, fsnotify.Chmod}},
		"created without lines": {events: []fsnotify.Op{fsnotify.Create}},
		"written in place":      {text: "a 1\n", events: []fsnotify.Op{fsnotify.Write}},
		"a database":            {prefix: "hash:", text: "data", events: []fsnotify.Op{fsnotify.Write}, want: true},
	} {
		path := filepath.Join(t.TempDir(), "table")
		if err := os.WriteFile(path, []byte(test.text), 0o644); err != nil {
			t.Fatal(err)
		}
		var candidate os.FileInfo
		for _, op := range test.events {
			candidate = candidateAfter(fsnotify.Event{Name: path, Op: op}, test.prefix+path, candidate)
		}
		if got := candidate != nil; got != test.want {
			t.Errorf("%s: complete is %v", name, got)
		}
	}
}

// TestRun_RenamedText ensures that a renamed text with only new keys does not wait until it is stable, and that a published one is read
// as Postfix reads it.
func TestRun_RenamedText(t *testing.T) {
	t.Parallel()
	to := &importer{tables: []fsm.TableInfo{{Name: "t", Type: dict.TypeHash}}}
	var polls atomic.Int64
	w := &Watcher{
		Table:  "t",
		Path:   filepath.Join(t.TempDir(), "source"),
		To:     to,
		Logger: slog.New(slog.DiscardHandler),
		BeforePoll: func(context.Context) filestate.Poll {
			polls.Add(1)
			return filestate.Poll{IsPublished: true}
		},
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { w.Run(ctx) })

	// Each poll is followed by another rename, so the polls alone never find the file stable.
	var pollsAtRename int64
	testkit.Eventually(t, "the import", func() error {
		if text, _ := to.get(); text == "a=1 " {
			return nil
		}
		if polls.Load() > pollsAtRename {
			pollsAtRename = polls.Load()
			if err := os.WriteFile(w.Path+".new", []byte("a 1\na 2\n"), 0o644); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(w.Path+".new", w.Path); err != nil {
				t.Fatal(err)
			}
		}
		return fmt.Errorf("nothing after %d polls", pollsAtRename)
	})
	if polls.Load() >= pollsPerSample {
		t.Errorf("the file was imported only after %d polls", polls.Load())
	}
}
