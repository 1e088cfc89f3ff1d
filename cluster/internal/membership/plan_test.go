package membership

import (
	"testing"
	"time"
)

// These are states of a server, in the notation of viewOf. A server that is down has been so for downFor, and one that has moved tells
// gossip that it is at movedAddress.
const (
	healthyVoter   = "v"
	downVoter      = "vd"
	downNonvoter   = "nd"
	movedVoter     = "vm"
	movedDownVoter = "vmd"

	downFor      = 2 * time.Minute
	movedAddress = "new"
)

// viewOfThree returns a cluster that wants three voters. It has a healthy leader, and two more servers in the given states.
func viewOfThree(second, third string) *View {
	return viewOf(3, aServer{name: "a", letters: healthyVoter}, aServer{name: "b", letters: second}, aServer{name: "c", letters: third})
}

// TestView_PlanRemoval ensures that only a nonvoter is removed, only if RemoveAfter is set, and only after that time.
func TestView_PlanRemoval(t *testing.T) {
	for name, test := range map[string]struct {
		state       string
		removeAfter time.Duration
		isInGossip  bool
		want        Kind
	}{
		"due":             {state: downNonvoter, removeAfter: downFor, want: Remove},
		"not due yet":     {state: downNonvoter, removeAfter: downFor + time.Second, want: None},
		"not configured":  {state: downNonvoter, want: None},
		"a voter":         {state: downVoter, removeAfter: downFor, want: None},
		"still in gossip": {state: downNonvoter, removeAfter: downFor, isInGossip: true, want: None},
	} {
		v := viewOfThree(healthyVoter, test.state)
		v.RemoveAfter = test.removeAfter
		if !test.isInGossip {
			delete(v.Alive, string(v.Servers[2].ID))
		}
		if got := v.Plan(); got.Kind != test.want {
			t.Errorf("%s: got %+v, want %q", name, got, test.want)
		}
	}
}

// TestView_PlanMoveToHeldAddress ensures that a reachable server gives up its address only if it has moved elsewhere itself.
func TestView_PlanMoveToHeldAddress(t *testing.T) {
	for holder, want := range map[string]Kind{
		movedVoter:     None,   // Gossip has the holder at the contested address, and it answers.
		movedDownVoter: Vacate, // It does not answer.
		healthyVoter:   Vacate, // Gossip has it at another address.
	} {
		v := viewOfThree(movedVoter, holder)
		v.Servers[2].Address = movedAddress // The second server wants what the third has in the configuration.
		if got := v.Plan(); got.Kind != want {
			t.Errorf("the holder is %q: got %+v, want %q", holder, got, want)
		}
	}
}
