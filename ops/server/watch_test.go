package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestClient_WatchGoesOn ensures that a watch whose connection breaks, in the middle of the changes of one index too,
// continues without a change missing or coming twice, and that it says where to continue when the agent stays down.
func TestClient_WatchGoesOn(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	c := serveLocal(t, n, nil)
	from := n.Status().AppliedIndex
	var want []string
	for i := range 3 { // each import changes three entries at one index
		kv := []string{"a", fmt.Sprint("x", i), "b", fmt.Sprint("y", i), "ba", fmt.Sprint("z", i)}
		opstest.Fill(t, n, opstest.Pairs(kv...))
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
	cut := cutting(t, c, 900)
	err := cut.WithTimeout(300*time.Millisecond).Watch(t.Context(), "t", &from, func(tables.Event) error { return nil }, func(error) { os.Remove(cut.path) })
	var e *api.Error
	if !errors.As(err, &e) || e.Kind != api.Retry || !strings.Contains(e.Next, "repeat the command with --from ") {
		t.Errorf("an agent that stays away: %v", err)
	}
}

// TestClient_WatchEnds ensures that a watch that whoever watches ends is no failure of the agent.
func TestClient_WatchEnds(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	from := n.Status().AppliedIndex
	c := serveLocal(t, n, nil)
	opstest.Fill(t, n, opstest.Pairs("a", "2"))
	ctx, cancel := context.WithCancel(t.Context())
	if err := c.Watch(ctx, "t", &from, func(tables.Event) error { cancel(); return nil },
		func(err error) { t.Errorf("lost: %v", err) }); err != nil {
		t.Errorf("it ended with %v", err)
	}
}
