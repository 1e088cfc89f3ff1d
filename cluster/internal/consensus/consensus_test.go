package consensus_test

import (
	"testing"

	"postraft/cluster/internal/consensus"
)

// TestPosition_IsNewerThan ensures that the term counts before the index.
func TestPosition_IsNewerThan(t *testing.T) {
	ascending := []consensus.Position{{Index: 5, Term: 1}, {Index: 9, Term: 1}, {Index: 6, Term: 2}}
	for i, a := range ascending {
		for j, b := range ascending {
			if got, want := a.IsNewerThan(b), i > j; got != want {
				t.Errorf("%v is newer than %v: %v, want %v", a, b, got, want)
			}
		}
	}
}

// TestIsMajority ensures that exactly half of the voters are not a majority.
func TestIsMajority(t *testing.T) {
	for votes, want := range map[string]bool{"": false, "y": true, "yn": false, "yny": true, "ynn": false, "yynn": false, "yyyn": true} {
		if got := consensus.IsMajority([]byte(votes), func(vote byte) bool { return vote == 'y' }); got != want {
			t.Errorf("votes %q: %v, want %v", votes, got, want)
		}
	}
}
