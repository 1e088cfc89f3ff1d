package hold_test

import (
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/ops/tables/hold"
)

// TestChanged ensures that a ban changes only the hold of its jail, and that an expiry changes none.
func TestChanged(t *testing.T) {
	blocked := dict.Item{}.PutTemporary([]byte("DEFER"), now.Add(time.Hour)).WithNote("ticket 1")
	banned := ban(blocked, 1, dict.Day)
	for name, test := range map[string]struct {
		before, after dict.Item
		want          hold.Holders
	}{
		"put":     {after: blocked, want: hold.Manual()},
		"ban":     {before: blocked, after: banned, want: hold.Holders{jail(1)}},
		"renewal": {before: banned, after: ban(banned, 1, 2*dict.Day), want: hold.Holders{jail(1)}},
		"expiry":  {before: dict.Item{}.PutTemporary([]byte("DEFER"), now)},
	} {
		if got := hold.Changed(test.before, test.after, now); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// TestCopyHolds ensures that only the holds of the given jails are taken over or removed.
func TestCopyHolds(t *testing.T) {
	blocked := dict.Item{}.PutTemporary([]byte("DEFER"), now.Add(time.Hour))
	item := ban(ban(blocked, 1, dict.Day), 2, 2*dict.Day)
	other := ban(ban(dict.Item{}, 3, 3*dict.Day), 4, 4*dict.Day)
	other.Temporary.Rank = 7

	want := ban(ban(blocked, 1, dict.Day), 3, 3*dict.Day)
	want.Temporary.Rank = 7
	if got := hold.CopyHolds(item, other, hold.Holders{jail(2), jail(3)}, now); !got.Equal(want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
