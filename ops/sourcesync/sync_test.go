package ops

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/source"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// TestSources_TableMadeMeanwhile ensures that the source is read again if somebody else makes its table while the entries of the
// first reading are on their way to the cluster.
func TestSources_TableMadeMeanwhile(t *testing.T) {
	t.Parallel()
	n := tables.Node{Node: clustertest.New(t, 1).Nodes[0].Node}
	var text strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&text, "user%06d@example.com %[1]d\n", i)
	}
	path := filepath.Join(shortDir(t), "text")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write(text.String())
	from, err := source.Parse("command:/bin/cat " + path)
	if err != nil {
		t.Fatal(err)
	}
	s := &Sources{List: []SourceTable{{Table: "made", Source: from, Every: time.Minute}}, Logger: slog.New(slog.DiscardHandler)}
	s.Warnings = &Warnings{Logger: s.Logger}
	done := make(chan error)
	go func() {
		_, err := s.Sync(t.Context(), n, "made", tables.ImportOptions{}, new(atomic.Int64))
		done <- err
	}()
	testkit.Eventually(t, "entries are on their way", func() error {
		if len(n.FSM().Stages()) == 0 {
			return fmt.Errorf("none")
		}
		return nil
	})
	write("new 1\n" + text.String())
	if _, err := n.Import(t.Context(), "made", tables.ImportOptions{},
		pairs("new", "1", "user000000@example.com", "0", "user000001@example.com", "1")); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	table, _ := n.FSM().State().Table("made")
	if _, found := table.Get([]byte("new")); !found {
		t.Errorf("of %d entries, the newest is missing", table.Len())
	}
}

// TestExpiry_Followed ensures that an entry does not expire as long as the source of its table has it, and that a watched file
// which is written again with the same text counts as a write.
func TestExpiry_Followed(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	from, err := source.Parse("command:/bin/echo a 1")
	if err != nil {
		t.Fatal(err)
	}
	path, nobody := filepath.Join(shortDir(t), "file"), &Warnings{Logger: slog.New(slog.DiscardHandler)}
	sources := &Sources{List: []SourceTable{{Table: "source", Source: from, Every: 10 * time.Millisecond}}, Warnings: nobody,
		Logger: nobody.Logger}
	file := &FileWatch{Table: "file", Path: path, To: n, Warnings: nobody, Logger: nobody.Logger, Poll: 5 * time.Millisecond,
		SaveDigest: func(string) error { return nil }}
	for _, name := range []string{"source", "file"} {
		settings := dict.Settings{ExpireAfter: time.Hour}
		if err := n.ChangeTable(t.Context(), &fsm.Create{Table: name, Type: dict.TypeHash, Settings: settings}); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { sources.Lead(ctx, n) })
	running.Go(func() { file.Run(ctx) })
	for range 4 {
		if err := cmp.Or(os.WriteFile(path+".new", []byte("a 1\n"), 0o644), os.Rename(path+".new", path)); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"source", "file"} {
			var table *fsm.Table
			testkit.Eventually(t, "the entry of "+name+" is as good as new", func() error {
				table, _ = n.FSM().State().Table(name)
				if table.Len() == 0 || table.Aged([]byte("a")) {
					return fmt.Errorf("%d entries", table.Len())
				}
				return nil
			})
			expire := &fsm.Expire{Table: name, From: table.Clock(), To: table.Clock() + 50*time.Minute}
			if r, err := n.Apply(t.Context(), &fsm.Command{Body: expire}); err != nil || r.Status != fsm.Applied {
				t.Fatalf("%+v, %v", r, err)
			}
		}
	}
}
