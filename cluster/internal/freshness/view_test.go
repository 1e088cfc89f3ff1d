package freshness

import (
	"errors"
	"testing"
	"time"
)

// TestView_Check ensures that lookups are answered from current tables, or while no better ones will come.
func TestView_Check(t *testing.T) {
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
		{"also long after the start", Received, "LLLLLLpLbL", nil},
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
		v, now := play(c.tables, c.story)
		if err := v.Check(now); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}

// TestView_IsStale ensures that the tables are stale exactly while no proof covers them, and that each such period is counted.
func TestView_IsStale(t *testing.T) {
	for _, test := range []struct {
		story   string
		isStale bool
		outages uint64
	}{
		{story: "L", isStale: true, outages: 1},
		{story: "LpLaa", isStale: false, outages: 1}, // An election does not outlast the proof.
		{story: "LpLaaa", isStale: true, outages: 2},
		{story: "LpLaaaaaLpL", isStale: false, outages: 2},
		{story: "LpLbLLL", isStale: true, outages: 2},
		{story: "Lpz", isStale: true, outages: 1},
		{story: "LpLzLpL", isStale: false, outages: 2},
		{story: "LpLsLpL", isStale: false, outages: 2},
	} {
		v, now := play(Received, test.story)
		if v.IsStale(now) != test.isStale || v.Outages() != test.outages {
			t.Errorf("got %v after %d outages, want %+v", v.IsStale(now), v.Outages(), test)
		}
	}
}

// play returns the view and the moment at the end of a story.
//
// A story has a letter for each event. L: a second with a leader. a: a second alone. z: the process is stopped for three
// seconds. s: the node learns that it was suspended. p: a proof whose entries the tables have. o: such a proof, two seconds
// old. b: a proof for an entry that the tables lack. A: the tables get that entry.
func play(tables TablesState, story string) (View, Moment) {
	v, now := NewView(tables, 4*time.Second), Moment{}
	for _, event := range story {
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
	return v, now
}

// TestView_CurrentAt ensures that a proof counts only once its entries are applied. Otherwise a node that hears the leader, but applies
// nothing, would consider its tables younger than they are.
func TestView_CurrentAt(t *testing.T) {
	for story, want := range map[string]time.Duration{
		"LL":      0,
		"LpL":     time.Second,
		"LbL":     0,
		"LpLbL":   time.Second,
		"LpLbLAL": 2 * time.Second,
		"LpLzL":   time.Second,
	} {
		v, _ := play(Received, story)
		if got := v.CurrentAt(); got != want {
			t.Errorf("%s: the tables were current at %v, want %v", story, got, want)
		}
	}
}

// TestView_NeedsProof ensures that a node asks for a proof exactly when it has none that still counts.
func TestView_NeedsProof(t *testing.T) {
	for story, want := range map[string]bool{
		"L":      true,
		"Lp":     false,
		"LpLLL":  false,
		"LpLLLL": true,
		"Lps":    true,
		"Lsp":    true, // A proof for the very moment of a suspension may be from before it.
	} {
		v, now := play(Received, story)
		if got := v.NeedsProof(now.Clock); got != want {
			t.Errorf("%s: the node needs a proof: %t, want %t", story, got, want)
		}
	}
}

// TestView_AfterProgress ensures that a node without a leader defers lookups once another node reports a change that it lacks, unless both
// have lost the leader at about the same time.
func TestView_AfterProgress(t *testing.T) {
	const cutOff = "LLLpLaaaaaaaaa" // The tables were last current ten seconds ago.
	for name, test := range map[string]struct {
		story string
		other Progress
		want  error
	}{
		"nothing is missing":            {story: cutOff, other: Progress{}},
		"this node is current":          {story: "LpL", other: Progress{Changed: 1}},
		"both were cut off together":    {story: cutOff, other: Progress{Changed: 1, CurrentAgo: new(9 * time.Second)}},
		"the other was current later":   {story: cutOff, other: Progress{Changed: 1, CurrentAgo: new(8 * time.Second)}, want: ErrCannotCatchUp},
		"the other has restarted since": {story: cutOff, other: Progress{Changed: 1}, want: ErrCannotCatchUp},
		"this node has restarted since": {story: "aaaaa", other: Progress{Changed: 1, CurrentAgo: new(time.Hour)}, want: ErrCannotCatchUp},
	} {
		v, now := play(Received, test.story)
		v = v.AfterProgress(now, test.other)
		if err := v.Check(now); !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
		if got := v.MayBeKnownBehind(); got != (test.want != nil) {
			t.Errorf("%s: the node may be known to be behind: %t", name, got)
		}
	}
}
