package membership

import (
	"testing"
	"time"
)

// TestView_PlanRemoval ensures that only a nonvoter is removed, only if RemoveAfter is set, and only after that time.
func TestView_PlanRemoval(t *testing.T) {
	const downFor = 2 * time.Minute // as viewOf has it
	for name, test := range map[string]struct {
		letters     string
		removeAfter time.Duration
		isInGossip  bool
		want        Kind
	}{
		"due":             {letters: "nd", removeAfter: downFor, want: Remove},
		"not due yet":     {letters: "nd", removeAfter: downFor + time.Second, want: None},
		"not configured":  {letters: "nd", want: None},
		"a voter":         {letters: "vd", removeAfter: downFor, want: None},
		"still in gossip": {letters: "nd", removeAfter: downFor, isInGossip: true, want: None},
	} {
		v := viewOf(3, aServer{name: "a", letters: "v"}, aServer{name: "b", letters: "v"}, aServer{name: "c", letters: test.letters})
		v.RemoveAfter = test.removeAfter
		if !test.isInGossip {
			delete(v.Alive, "c/1")
		}
		if got := v.Plan(); got.Kind != test.want {
			t.Errorf("%s: got %+v, want %q", name, got, test.want)
		}
	}
}

// TestView_PlanMoveToHeldAddress ensures that a reachable server gives up its address only if it has moved elsewhere itself.
func TestView_PlanMoveToHeldAddress(t *testing.T) {
	for holder, want := range map[string]Kind{
		"vm":  None,   // Gossip has the holder at the contested address, and it answers.
		"vmd": Vacate, // It does not answer.
		"v":   Vacate, // Gossip has it at another address.
	} {
		v := viewOf(3, aServer{name: "a", letters: "v"}, aServer{name: "b", letters: "vm"}, aServer{name: "c", letters: holder}).at("new")
		if got := v.Plan(); got.Kind != want {
			t.Errorf("the holder is %q: got %+v, want %q", holder, got, want)
		}
	}
}
