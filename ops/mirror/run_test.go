package mirror

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/opstest"
	"postraft/ops/postfix/stamp"
	"postraft/ops/tables"
)

// putAndAwait changes the table of a running mirror, and waits for the mirror.
func putAndAwait(t *testing.T, node tables.Node, m *Mirror, value string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	put := &tables.WriteEntry{Table: m.Table, Key: []byte("key"), Value: []byte(value)}
	if _, err := node.Execute(ctx, put, tables.ExecuteOptions{}); err != nil {
		t.Fatal(err)
	}
	applied := node.FSM().State()
	if !m.Await(ctx, applied, applied.Index) {
		t.Fatalf("the mirror is not written: %+v", m.State())
	}
}

// TestMirror_WrittenWhenApplied ensures that a change needs no poll, and that the file and its stamp are new when Await returns.
func TestMirror_WrittenWhenApplied(t *testing.T) {
	node := opstest.NewNode(t, nil)
	m := newTextMirror(t, NodeSource{Node: node})
	m.Poll = time.Hour
	m.Reloads = &Reloads{}
	isRenewed := addStamp(t, m)
	start(t, m)
	for round := range 5 {
		value := fmt.Sprint("value", round)
		putAndAwait(t, node, m, value)
		if text, err := os.ReadFile(m.Target.Map); !strings.Contains(string(text), value) {
			t.Errorf("the mirror lacks %s: %q, %v", value, text, err)
		}
		if !isRenewed() {
			t.Errorf("the stamp was not renewed for %s", value)
		}
	}
}

// addStamp creates an old stamp. The result reports whether the stamp has been renewed since the previous call.
func addStamp(t *testing.T, m *Mirror) (isRenewed func() bool) {
	path := stamp.Path(m.Target.Map) + ".cdb"
	past := time.Unix(1e9, 0)
	if err := errors.Join(os.WriteFile(path, []byte("empty"), 0o644), os.Chtimes(path, past, past)); err != nil {
		t.Fatal(err)
	}
	return func() bool {
		info, err := os.Stat(path)
		if err := errors.Join(err, os.Chtimes(path, past, past)); err != nil {
			t.Fatal(err)
		}
		return info.ModTime().After(past)
	}
}

// TestMirror_StampAfterCrash ensures that a stamp is renewed at the start if the previous agent wrote only the file.
func TestMirror_StampAfterCrash(t *testing.T) {
	node := opstest.NewNode(t, nil)
	m := newTextMirror(t, NodeSource{Node: node})
	if err := m.Write(t.Context()); err != nil {
		t.Fatal(err)
	}
	isRenewed := addStamp(t, m)
	m.Reloads = &Reloads{}
	start(t, m)
	applied := node.FSM().State()
	if !m.Await(t.Context(), applied, applied.Index) || !isRenewed() {
		t.Errorf("the stamp is older than the mirror: %+v", m.State())
	}
}

// TestMirror_AwaitFailing ensures that a failing mirror holds up the changes of its own table, and no later ones.
func TestMirror_AwaitFailing(t *testing.T) {
	node := opstest.NewNode(t, nil)
	m := newTextMirror(t, NodeSource{Node: node})
	m.Target.Map = filepath.Join(t.TempDir(), "missing", "t")
	start(t, m)
	if err := node.Barrier(t.Context()); err != nil {
		t.Fatal(err)
	}
	applied := node.FSM().State()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	if !m.Await(ctx, applied, applied.Index) {
		t.Error("the mirror holds up a change that does not concern it")
	}
	cancel()
	table, _ := applied.Table(m.Table)
	if m.Await(ctx, applied, table.Version) {
		t.Error("the mirror counts as written")
	}
}

// TestThrottle ensures that a burst passes at once, that a stream is slowed down, and that a pause restores the burst.
func TestThrottle(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		limit := throttle{interval: time.Second}
		for range 2 {
			started := time.Now()
			for range burst + 5 {
				time.Sleep(limit.delay())
				limit.count()
			}
			if took := time.Since(started); took != 5*time.Second {
				t.Errorf("a burst and five more events took %v", took)
			}
			time.Sleep(time.Hour)
		}
	})
}
