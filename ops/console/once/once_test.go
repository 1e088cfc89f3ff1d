package once_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/ops/console/once"
	"postraft/ops/service"
)

// newLedgers returns the ledgers of a cluster of three nodes. Unless a node answers, it behaves like a release without a ledger.
func newLedgers(t *testing.T, answers func(node string) bool) []*once.Ledger {
	var byName sync.Map
	c := clustertest.New(t, 3, func(config *cluster.Config) {
		name := config.Name
		config.Handlers = map[cluster.Topic]cluster.Handler{}
		if answers(name) {
			config.Handlers[cluster.TopicForms] = func(ctx context.Context, from string, question []byte) ([]byte, error) {
				ledger, _ := byName.Load(name)
				return ledger.(*once.Ledger).Answer(ctx, from, question)
			}
		}
	})
	c.Leader()
	var ledgers []*once.Ledger
	for _, node := range c.Nodes {
		ledger := once.NewLedger(service.New(service.Config{Node: node.Node})) // A ledger needs no sources.
		byName.Store(node.Name(), ledger)
		ledgers = append(ledgers, ledger)
	}
	return ledgers
}

// submit sends a form to each ledger at the same time. Processing it takes a while, and gives the receipt. submit returns how often the form
// was processed, and how many submissions got that receipt instead.
func submit(t *testing.T, key string, receipt []byte, ledgers ...*once.Ledger) (processed, repeated int32) {
	var processCount, repeatCount atomic.Int32
	var submissions sync.WaitGroup
	for _, ledger := range ledgers {
		submissions.Go(func() {
			earlier, err := ledger.Do(t.Context(), key, func() []byte {
				processCount.Add(1)
				time.Sleep(8 * time.Second)
				return receipt
			})
			if err != nil {
				t.Error(err)
			}
			if earlier != nil && string(earlier) == string(receipt) {
				repeatCount.Add(1)
			}
		})
	}
	submissions.Wait()
	return processCount.Load(), repeatCount.Load()
}

// TestLedger_AcrossNodes ensures that a saved form is processed once on whichever nodes it arrives, and again after a failure or a minute.
func TestLedger_AcrossNodes(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		ledgers := newLedgers(t, func(string) bool { return true })
		for _, step := range []struct {
			name      string
			pause     time.Duration
			key       string
			receipt   []byte
			processed int32
			repeated  int32
		}{
			{name: "at once", key: "a", receipt: []byte("saved"), processed: 1, repeated: 2},
			{name: "soon afterwards", key: "a", receipt: []byte("saved"), repeated: 3},
			{name: "a form that fails", key: "b", processed: 3},
			{name: "much later", pause: time.Minute, key: "a", receipt: []byte("saved"), processed: 1, repeated: 2},
		} {
			time.Sleep(step.pause)
			processed, repeated := submit(t, step.key, step.receipt, ledgers...)
			if processed != step.processed || repeated != step.repeated {
				t.Errorf("%s: %d processed and %d repeated, want %d and %d", step.name, processed, repeated, step.processed, step.repeated)
			}
		}
	})
}

// TestLedger_LeaderRefuses ensures that each node still recognizes its own repeats while the leader has no ledger.
func TestLedger_LeaderRefuses(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		for _, ledger := range newLedgers(t, func(string) bool { return false }) {
			if processed, repeated := submit(t, "a", []byte("saved"), ledger, ledger); processed != 1 || repeated != 1 {
				t.Errorf("%d processed and %d repeated, want one of each", processed, repeated)
			}
		}
	})
}
