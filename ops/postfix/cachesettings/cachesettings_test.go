package cachesettings_test

import (
	"testing"

	"postraft/dict"
	"postraft/ops/postfix/cachesettings"
)

// TestNew ensures that a new cache always has both limits, and that its size follows the free memory.
func TestNew(t *testing.T) {
	for name, test := range map[string]struct {
		used, limit int64
		want        int64
	}{
		"unknown limit": {want: 50_000},
		"small agent":   {limit: 256 << 20, want: 80_000},
		"half full":     {used: 128 << 20, limit: 256 << 20, want: 40_000},
		"overfull":      {used: 300 << 20, limit: 256 << 20, want: 8_000},
		"tiny limit":    {limit: 100_000, want: 100},
		"large agent":   {limit: 16 << 30, want: 1_000_000},
	} {
		got := cachesettings.New(test.used, test.limit)
		if want := (dict.Settings{ExpireAfter: 92 * dict.Day, MaxEntries: test.want}); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}
