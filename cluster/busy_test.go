package cluster_test

import (
	"bytes"
	"errors"
	"reflect"
	"sync"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
)

// TestNode_SlowStateMachine ensures that a node stops saying "not found" when raft has handed it an entry that it does not get
// to apply.
func TestNode_SlowStateMachine(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t, 3)
	c.Leader().Create("t")
	c.Agree()
	n := c.Followers()[0]
	// The state machine applies entries under this lock, and lookups do not need it.
	applying := (*sync.Mutex)(reflect.ValueOf(n.FSM()).Elem().FieldByName("mu").Addr().UnsafePointer())
	applying.Lock()
	defer applying.Unlock()
	c.Leader().Put("t", "new", "v")
	written := time.Now()
	c.Eventually("lookups are deferred", func() error {
		late := time.Since(written)
		if _, _, err := n.Lookup("t", "new"); errors.Is(err, dict.ErrRetry) {
			return nil
		}
		if late > 3*time.Second+2*n.Config.HeartbeatTimeout {
			t.Fatalf("not found, %v after the write", late)
		}
		return errors.New("not found")
	})
}

// TestNode_RefusedAfterUnknown ensures that a write whose answer was lost, and whose repetition is refused, ends at once. Else it
// would keep all other writes of its node waiting.
func TestNode_RefusedAfterUnknown(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		var n *clustertest.Node
		loseAnswer := sync.OnceFunc(func() { links.Part(n); links.Heal() })
		c := clustertest.New(t, 1, clustertest.Growing, func(cfg *cluster.Config) {
			cfg.LevelOf = func(command []byte) int {
				if !bytes.Contains(command, []byte("too new")) {
					return 1
				}
				loseAnswer()
				return 1000
			}
		})
		n = c.Add(func(cfg *cluster.Config) { links.Join(cfg); cfg.Nonvoter = true })
		n.WaitReady()
		n.Create("t")
		began := time.Now()
		if err := n.TryPut("t", "k", "too new", 20*time.Second); !errors.Is(err, dict.ErrUnknownOutcome) {
			t.Errorf("the error is %v", err)
		}
		if n.Put("t", "k", "v"); time.Since(began) > 10*time.Second {
			t.Errorf("the next write was done after %v", time.Since(began))
		}
	})
}
