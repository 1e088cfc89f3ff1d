package sourcesync_test

import (
	"sync"
	"testing"
	"time"

	"postraft/dict/base/testkit"
)

// TestAskStates_OnFollower ensures that a follower lists the answers that it has just fetched. It forgets the answers of the readers
// once a second, so the test lists the sources at those very moments.
func TestAskStates_OnFollower(t *testing.T) {
	testkit.Long(t)
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 2)
		follower := s.Followers()[0]
		s.start(s.Leader(), "") // The leader defines no source, so the follower becomes the reader.
		started := time.Now()
		s.start(follower, "a")
		s.awaitSoleReader(follower)

		list := func() {
			states := s.agent(follower).AskStates(t.Context())
			if len(states) != 1 || states[0].Entries != 1 || states[0].Read.IsZero() {
				t.Errorf("the sources are %+v; want one that has read its entry", states)
			}
		}

		// The simulated clock does not order the goroutines of one moment, so it takes many tries to meet the harmful order.
		const seconds = 100
		const clientsPerSecond = 8
		for range seconds {
			untilNextSecond := time.Second - time.Since(started)%time.Second
			var clients sync.WaitGroup
			for range clientsPerSecond {
				clients.Go(func() {
					time.Sleep(untilNextSecond)
					list()
				})
			}
			clients.Wait()
		}
	})
}
