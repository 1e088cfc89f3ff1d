package failover

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestMissLog_LatestMissCounts ensures that each miss of a stand-in is noted, however soon it follows another. Otherwise a search
// that began between the two would reject its recipient without a check.
func TestMissLog_LatestMissCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var misses missLog
		aliases := misses.table("aliases")
		misses.record(aliases)
		for _, gap := range []time.Duration{time.Millisecond, maxSearchTime - time.Second, 2 * maxSearchTime} {
			searchStart := time.Now().Add(gap / 2)
			time.Sleep(gap)
			if misses.hasAnyMissSince(searchStart) {
				t.Errorf("a miss %v before the search counts", gap/2)
			}
			misses.record(aliases)
			if !misses.hasAnyMissSince(searchStart) {
				t.Errorf("a miss %v after the previous one does not count", gap)
			}
		}
	})
}
