package sourcesync

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/host/task"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/source"
	"postraft/ops/tables"
	"postraft/ops/watchedfiles/filewatch"
)

// newSyncer returns a Syncer for some tables, and a service of the node that uses it.
func newSyncer(n tables.Node, list ...Table) (*Syncer, *service.Service) {
	logger := slog.New(slog.DiscardHandler)
	syncer := New(Config{Tables: list, Logger: logger, Warnings: &task.Warnings{Logger: logger}})
	return syncer, service.New(service.Config{Node: n.Node, Sources: syncer, Logger: logger})
}

// runAlone synchronizes the tables of the only node of a cluster, until ctx ends.
func runAlone(ctx context.Context, syncer *Syncer, svc *service.Service) {
	b := board.Open(svc.Node().Node, "", slog.New(slog.DiscardHandler))
	coordinator := syncer.Join(svc, b)
	var running sync.WaitGroup
	running.Go(func() { b.Run(ctx) })
	coordinator.Run(ctx)
	running.Wait()
}

// TestSources_TableMadeMeanwhile ensures that the source is read again if somebody else creates its table while the entries of the
// first read are on their way to the cluster.
func TestSources_TableMadeMeanwhile(t *testing.T) {
	t.Parallel()
	// The leader holds back the sync's first chunk until another node has created the table, so the order does not depend on
	// how busy the machine is.
	var holdOnce sync.Once
	heldCh, releaseCh := make(chan struct{}), make(chan struct{})
	nodes := clustertest.New(t, 2, func(cfg *cluster.Config) {
		cfg.LevelOf = func(command []byte) int {
			if bytes.Contains(command, []byte("first-read")) {
				holdOnce.Do(func() {
					close(heldCh)
					<-releaseCh
				})
			}
			return fsm.CommandLevel(command)
		}
	}).Nodes
	n, other := tables.Node{Node: nodes[0].Node}, tables.Node{Node: nodes[1].Node}
	path := filepath.Join(hosttest.ShortDir(t), "text")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("a first-read\nb 2\n")
	from, err := source.Parse("command:/bin/cat " + path)
	if err != nil {
		t.Fatal(err)
	}
	s, svc := newSyncer(n, Table{Table: "made", Source: from, Every: time.Minute})
	done := make(chan error, 1)
	go func() {
		_, err := s.Sync(t.Context(), svc, "made", tables.ImportOptions{}, new(atomic.Int64))
		done <- err
	}()

	<-heldCh
	write("a 1\nb 2\nnew 1\n")
	opstest.Import(t, other, "made", opstest.Pairs("a", "1", "new", "1"))
	close(releaseCh)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	table, _ := n.FSM().State().Table("made")
	if _, found := table.Get([]byte("new")); !found || table.Len() != 3 {
		t.Errorf("the table has %d entries, and the newest: %t", table.Len(), found)
	}
}

// TestExpiry_Followed ensures that an entry does not expire as long as the source of its table has it, and that a watched file
// which is written again with the same text counts as a write.
func TestExpiry_Followed(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	from, err := source.Parse("command:/bin/echo a 1")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(hosttest.ShortDir(t), "file")
	sources, svc := newSyncer(n, Table{Table: "source", Source: from, Every: 10 * time.Millisecond})
	file := &filewatch.Watcher{Table: "file", Path: path, To: svc.Session(auth.Job()), Logger: slog.New(slog.DiscardHandler),
		Poll: 5 * time.Millisecond, SaveDigest: func(string) error { return nil }}
	for _, name := range []string{"source", "file"} {
		settings := dict.Settings{ExpireAfter: time.Hour}
		opstest.Alter(t, n, &fsm.Create{Table: name, Type: dict.TypeHash, Settings: settings})
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { runAlone(ctx, sources, svc) })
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
