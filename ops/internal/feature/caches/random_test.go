package caches_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"postraft/dict/testkit"
	"postraft/ops/tables"
)

// TestCaches_RandomFaults mixes the writes of three daemons with partitions, crashes and an operator's deletions. It ensures that:
//
//   - no request of a daemon waits or fails;
//   - a daemon reads its own last write, unless another writer or a crash may have removed it;
//   - once the relays are in contact, their tables are equal, and have those last writes.
func TestCaches_RandomFaults(t *testing.T) {
	for seed := range uint64(testkit.Size(4, 60)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := &scenario{random: rand.New(rand.NewPCG(seed, 0)), relays: newRelays(t, nil), lastWrites: map[string]lastWrite{}}
				for s.step = range 300 {
					s.takeStep()
					time.Sleep(time.Duration(s.random.IntN(4)) * 70 * time.Millisecond)
					s.checkOwnWrites()
				}
				for _, r := range s.relays {
					r.network.reconnect()
				}
				awaitAgreement(t, s.relays)
				s.checkOwnWrites()
				s.checkSharedWrites()
			})
		})
	}
}

// A scenario has two kinds of keys. Only one daemon writes a private key, so its value is predictable. All daemons and the operator write
// the contested keys, on whose values the relays only have to agree in the end.
type scenario struct {
	random     *rand.Rand
	relays     []*relay
	step       int
	lastWrites map[string]lastWrite // by private key
}

type lastWrite struct {
	relay *relay
	value string // empty for a deletion
}

const keysOfEachKind = 4

func contestedKey(number int) string {
	return fmt.Sprint("contested ", number)
}

func (s *scenario) takeStep() {
	r := s.relays[s.random.IntN(len(s.relays))]
	number := s.random.IntN(keysOfEachKind)
	result := fmt.Sprintf("0:0:%d:ok", s.step)
	switch percent := s.random.IntN(100); {
	case percent < 45:
		s.writePrivateKey(r, number, result)
	case percent < 52:
		s.writePrivateKey(r, number, inProgress)
	case percent < 60:
		s.writePrivateKey(r, number, "")
	case percent < 80:
		r.write(contestedKey(number), result)
	case percent < 84:
		r.operate(&tables.WriteEntry{Table: table, Key: []byte(contestedKey(number))}) // It fails without a quorum.
	case percent < 86:
		r.network.disconnect()
	case percent < 88:
		r.network.cannotReceive.Store(true)
	case percent < 99:
		r.network.reconnect()
	default:
		r.crash()
		maps.DeleteFunc(s.lastWrites, func(_ string, write lastWrite) bool { return write.relay == r })
	}
}

// writePrivateKey uses other keys after each crash, because a batch of the previous process may still arrive, as if from another writer.
func (s *scenario) writePrivateKey(r *relay, number int, value string) {
	key := fmt.Sprintf("%s, run %d, key %d", r.node.Name(), r.crashes, number)
	r.write(key, value)
	s.lastWrites[key] = lastWrite{relay: r, value: value}
}

func (s *scenario) checkOwnWrites() {
	for key, write := range s.lastWrites {
		write.relay.wantLookup(key, write.value)
	}
}

func (s *scenario) checkSharedWrites() {
	for _, r := range s.relays {
		for key, write := range s.lastWrites {
			if write.value != inProgress {
				r.wantLookup(key, write.value)
			}
		}
		for number := range keysOfEachKind {
			r.wantLookup(contestedKey(number), s.relays[0].lookup(contestedKey(number)))
		}
	}
}
