package ops

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/ops/tables"
)

// TestClient_WatchGoesOn ensures that a watch whose connection breaks, in the middle of the changes of one index too,
// goes on without a change missing or coming twice, and that it says where to go on when the agent stays away.
func TestClient_WatchGoesOn(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	c := serve(t, n, nil)
	from := n.Status().AppliedIndex
	var want []string
	for i := range 3 { // each import changes three entries at one index
		kv := []string{"a", fmt.Sprint("x", i), "b", fmt.Sprint("y", i), "ba", fmt.Sprint("z", i)}
		fill(t, n, pairs(kv...))
		want = append(want, kv[1], kv[3], kv[5])
	}
	for after := int64(900); after <= 1400; after += 100 {
		errEnough := errors.New("enough")
		var seen []string
		lost := 0
		err := cutting(t, c, after).Watch(t.Context(), "t", &from, func(e tables.Event) error {
			if seen = append(seen, string(e.New)); len(seen) == len(want) {
				return errEnough
			}
			return nil
		}, func(error) { lost++ })
		if !errors.Is(err, errEnough) || !slices.Equal(seen, want) || lost == 0 {
			t.Errorf("broken off after %d bytes: %v, lost %d times: %q", after, err, lost, seen)
		}
	}
	cut := cutting(t, c.WithTimeout(300*time.Millisecond), 900)
	err := cut.Watch(t.Context(), "t", &from, func(tables.Event) error { return nil }, func(error) { os.Remove(cut.path) })
	var e *Error
	if !errors.As(err, &e) || e.Kind != Retry || !strings.Contains(e.Next, "postraft watch t --from ") {
		t.Errorf("an agent that stays away: %v", err)
	}
}

// TestClient_WatchEnds ensures that a watch that whoever watches ends is no failure of the agent.
func TestClient_WatchEnds(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	from := n.Status().AppliedIndex
	c := serve(t, n, nil)
	fill(t, n, pairs("a", "2"))
	ctx, cancel := context.WithCancel(t.Context())
	if err := c.Watch(ctx, "t", &from, func(tables.Event) error { cancel(); return nil },
		func(err error) { t.Errorf("lost: %v", err) }); err != nil {
		t.Errorf("it ended with %v", err)
	}
}
