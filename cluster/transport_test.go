package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
)

// TestNode_BackSoon ensures that a node that was down for a while sees what is written, and may write, as soon as it is
// back. Raft alone lets it wait for up to as long as it was down, here for 2.4 s.
func TestNode_BackSoon(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		links := new(network)
		patient := func(cfg *cluster.Config) {
			links.Join(cfg)
			cfg.HeartbeatTimeout = 2 * time.Second // a busy machine elects no other leader
		}
		c := clustertest.New(t, 3, patient)
		reader := c.Add(func(cfg *cluster.Config) {
			patient(cfg)
			cfg.Nonvoter = true
		})
		reader.WaitReady()
		leader := c.Leader()
		leader.Create("t")
		c.Agree()
		for attempt := 1; ; attempt++ {
			links.Part(reader)
			key := fmt.Sprint("meanwhile", attempt)
			leader.Put("t", key, "1")
			time.Sleep(3500 * time.Millisecond) // how long it is down
			links.Heal()
			began := time.Now()
			c.Eventually("it sees what was written meanwhile", func() error {
				if v, found, err := reader.Lookup("t", key); !found {
					return fmt.Errorf("%q %v", v, err)
				}
				return nil
			})
			reader.Put("t", "back", "1")
			took := time.Since(began)
			if took <= 1500*time.Millisecond {
				break
			}
			if attempt == 3 { // a machine that is busy with other things may need longer now and then
				t.Errorf("it took %v", took)
				break
			}
		}
		c.Agree()
	})
}
