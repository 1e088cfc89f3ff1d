package throttle_test

import (
	"slices"
	"testing"

	"postraft/dict/base/throttle"
)

// TestBacklog ensures that a full Backlog counts the lines that it drops, and that it wakes its reader until it is empty.
func TestBacklog(t *testing.T) {
	backlog := throttle.Backlog[string]{MaxBytes: 4, ReadyCh: make(chan struct{}, 1)}
	takeOne := func(wantLine string, wantDropped int) {
		t.Helper()
		select {
		case <-backlog.ReadyCh:
		default:
			t.Fatalf("the reader was not woken for %q", wantLine)
		}
		lines, dropped := backlog.Take(1)
		if !slices.Equal(lines, []string{wantLine}) || dropped != wantDropped {
			t.Fatalf("Take = %q, %d; want %q, %d", lines, dropped, wantLine, wantDropped)
		}
	}

	backlog.Add("a", 1)
	backlog.Add("bbb", 3)
	backlog.Add("dropped", 1)
	backlog.CountDropped(2)
	takeOne("a", 3)

	backlog.Add("c", 1) // This fills the room that "a" has left.
	backlog.Add("dropped", 1)
	takeOne("bbb", 1)
	takeOne("c", 0)
	if len(backlog.ReadyCh) > 0 {
		t.Error("an empty Backlog has woken its reader")
	}
}
