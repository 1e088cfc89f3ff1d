package fallback_test

import (
	"maps"
	"sync"
	"testing"

	"postraft/dict/fallback"
	"postraft/dict/internal/database/copytable"
)

// A tableVersion implements stale.Tables without allocating.
type tableVersion map[string][]byte

func (v tableVersion) Lookup(_ string, key []byte) (value []byte, found bool, err error) {
	value, found = v[string(key)]
	return value, found, nil
}

// emptyCopy returns a copy of a table without rows.
func emptyCopy(rule *copytable.Rule) tableVersion {
	entries := copytable.Header{Definition: "q", Rule: rule}.Entries()
	proof := copytable.Probe{Key: "{user}@{domain}"}.Proof("NOKEY")
	maps.Insert(entries, copytable.Set{proof}.Buckets(copytable.ProofsPrefix))
	version := tableVersion{}
	for key, value := range entries {
		version[key] = []byte(value)
	}
	return version
}

// TestCopy_WithCache ensures that a cache saves nearly all allocations, and that concurrent lookups each see their own version of the rule.
func TestCopy_WithCache(t *testing.T) {
	key := []byte("zoe@example.com")
	cached := fallback.Copy{Table: "boxes", Definition: "q"}.WithCache()
	certain := emptyCopy(&copytable.Rule{Separators: "@"})
	doubtful := emptyCopy(&copytable.Rule{Separators: "@", Doubt: "patterns"})
	if got := testing.AllocsPerRun(100, func() { cached.Lookup(certain, key) }); got > 2 {
		t.Errorf("a lookup makes %v allocations", got)
	}

	var clients sync.WaitGroup
	defer clients.Wait()
	for range 8 {
		clients.Go(func() {
			for range 100 {
				_, certainErr := cached.Lookup(certain, key)
				_, doubtfulErr := cached.Lookup(doubtful, key)
				if certainErr != nil || doubtfulErr == nil {
					t.Errorf("the errors are %v without a doubt, and %v with one", certainErr, doubtfulErr)
					return
				}
			}
		})
	}
}
