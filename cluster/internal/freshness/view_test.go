package freshness

import (
	"errors"
	"testing"
	"time"
)

// TestView_Check ensures that lookups are answered from current tables, or while no better ones will come.
func TestView_Check(t *testing.T) {
	// A story has a letter for each event. L: a second with a leader. a: a second alone. z: the process is stopped for three
	// seconds. s: the node learns that it was suspended. p: a proof whose entries the tables have. o: such a proof, two seconds
	// old. b: a proof for an entry that the tables lack. A: the tables get that entry.
	for _, c := range []struct {
		name   string
		tables TablesState
		story  string
		want   error
	}{
		{"current", Received, "LpLLL", nil},
		{"the proof has become old", Received, "LpLLLL", ErrBehind},
		{"no proof since the start", Received, "LLLLLLL", ErrBehind},
		{"proved entries are not applied", Received, "LbL", ErrBehind},
		{"they are applied in time", Received, "LbLA", nil},
		{"they are applied too late", Received, "LbLLLLA", ErrBehind},
		{"a newer proof leaves the older one valid", Received, "LpLbL", nil},
		{"the leader is lost while the tables were current", Received, "LpLaaaa", nil},
		{"and comes back", Received, "LpLaaaaL", ErrBehind},
		{"the leader is lost while the node was behind", Received, "LpLLLLLaaaa", ErrBehind},
		{"and there is none for long", Received, "LpLLLLLaaaaa", nil},
		{"alone since a start", Received, "aaaa", ErrBehind},
		{"alone for long since a start", Received, "aaaaa", nil},
		{"stopped, before the next tick", Received, "Lpz", ErrBehind},
		{"stopped, and no leader yet", Received, "LpLza", ErrBehind},
		{"stopped, and a proof from before", Received, "LpLzLo", ErrBehind},
		{"stopped, and a new proof", Received, "LpLzLp", nil},
		{"suspended", Received, "LpLs", ErrBehind},
		{"a new node alone", Incomplete, "aaaaaaa", ErrNeverReady},
		{"a new node that has caught up", Incomplete, "LpL", nil},
		{"wrong tables", Diverged, "LpL", ErrDiverged},
	} {
		v, now := NewView(c.tables, 4*time.Second), Moment{}
		for _, event := range c.story {
			switch event {
			case 'L', 'a':
				for range time.Second / TickInterval {
					now.Clock, now.HasLeader = now.Clock+TickInterval, event == 'L'
					v = v.AfterTick(now)
				}
			case 'z':
				now.Clock += 3 * time.Second
			case 's':
				v = v.AfterPause(now)
			case 'p':
				v = v.AfterProof(Proof{now.Clock, now.Applied})
			case 'o':
				v = v.AfterProof(Proof{now.Clock - 2*time.Second, now.Applied})
			case 'b':
				v = v.AfterProof(Proof{now.Clock, now.Applied + 1})
			case 'A':
				now.Applied++
			}
		}
		if err := v.Check(now); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}
