package adopted

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/opstest/hosttest"
)

// TestMonitor_AwaitMerge ensures that a lookup after postmap waits until the merge has ended, but not for a merge that takes long.
func TestMonitor_AwaitMerge(t *testing.T) {
	path := filepath.Join(t.TempDir(), "virtual")
	hosttest.WriteOldFile(t, path, "a 1\n", 0o644)
	hosttest.WriteOldFile(t, path+".db", "edited", 0o644)
	original := adoptedfile.Original{Table: "virtual", Path: path, IndexedAs: "hash:" + path, HasBase: true}

	for _, mergeTime := range []time.Duration{time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			m := &Monitor{edits: newEditQueue()}
			start := time.Now()
			m.edits.setFiles([]adoptedfile.Original{original}, start)
			if !m.IsMergeImminent("virtual") || m.IsMergeImminent("other") {
				t.Error("the wrong lookups wait")
			}
			merge := time.AfterFunc(mergeTime, func() {
				m.edits.finish(m.edits.due(time.Now(), nil)[0], original, outcome{}, time.Now())
			})
			defer merge.Stop()

			m.AwaitMerge("virtual")
			if waited, want := time.Since(start), min(mergeTime, maxLookupWait); waited != want || m.IsMergeImminent("virtual") {
				t.Errorf("a lookup has waited %v, want %v", waited, want)
			}
			if isStale := len(m.EditedTables()) > 0; isStale != (mergeTime > maxLookupWait) {
				t.Errorf("after %v of %v, the table is stale: %t", time.Since(start), mergeTime, isStale)
			}
		})
	}
}

// TestEditQueue_PartialPolls ensures that a notification makes the queue notice exactly its file, and that limited polls reach all others.
func TestEditQueue_PartialPolls(t *testing.T) {
	dir := t.TempDir()
	var originals []adoptedfile.Original
	for _, table := range []string{"a", "b", "c", "d", "e"} {
		path := filepath.Join(dir, table)
		originals = append(originals, adoptedfile.Original{Table: table, Path: path, IndexedAs: "hash:" + path, HasBase: true})
	}
	m := &Monitor{edits: newEditQueue()}
	m.edits.setFiles(originals, time.Now())
	for _, original := range originals {
		hosttest.WriteOldFile(t, original.Path, "a 1\n", 0o644)
		hosttest.WriteOldFile(t, original.Path+".db", "edited", 0o644)
	}

	m.edits.pollPath(filepath.Join(dir, "a.db"), time.Now())
	if edited := m.EditedTables(); len(edited) != 1 || edited[0].Table != "a" {
		t.Fatalf("after the notification, the edited tables are %v", edited)
	}
	for _, want := range []int{3, 5} {
		m.edits.pollNext(2, time.Now())
		if edited := m.EditedTables(); len(edited) != want {
			t.Fatalf("the edited tables are %v, want %d", edited, want)
		}
	}
}

// TestEditQueue_TextThatNeverSettles ensures that a text which changes every second is due after ten seconds, and overdue after a minute.
func TestEditQueue_TextThatNeverSettles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "bans")
	q := newEditQueue()
	start := time.Now()
	q.setFiles([]adoptedfile.Original{{Table: "bans", Path: path, HasBase: true}}, start)
	for elapsed := time.Duration(0); elapsed <= maxWriteTime; elapsed += time.Second {
		hosttest.WriteOldFile(t, path, strings.Repeat("\n", 1+int(elapsed.Seconds())), 0o644)
		now := start.Add(elapsed)
		q.poll(now)
		due := q.due(now, nil)
		if isDue := len(due) > 0; isDue != (elapsed >= maxSettleWait) {
			t.Fatalf("after %v, the text is due: %t", elapsed, isDue)
		}
		if len(due) > 0 && (due[0].completeness == adoptedfile.Overdue) != (elapsed == maxWriteTime) {
			t.Fatalf("after %v, the completeness is %d", elapsed, due[0].completeness)
		}
	}
}
