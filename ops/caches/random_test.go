package caches_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/tables"
)

// TestCaches_RandomFaults mixes the writes of three daemons with partitions, crashes and an operator's deletions. It ensures that:
//
// - no request of a daemon waits or fails; - a daemon reads its own last write, unless another writer, a crash or an outage may have
// removed it; - a daemon never reads a rejection of another relay, or one that is stored in the raft table; - once the relays are in
// contact, their tables are equal, and have those last writes; - a relay that has missed a change of the aliases neither keeps nor shares
// the results of its probes.
func TestCaches_RandomFaults(t *testing.T) {
	for seed := range uint64(testkit.Size(4, 60)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := &scenario{random: rand.New(rand.NewPCG(seed, 0)), relays: newRelays(t, nil), lastWrites: map[string]lastWrite{}}
				for s.step = range 300 {
					s.takeStep()
					time.Sleep(time.Duration(s.random.IntN(4)) * 70 * time.Millisecond)
					s.checkOwnWrites()
					s.checkRejections()
				}
				for _, r := range s.relays {
					r.network.reconnect()
				}
				awaitAgreement(t, s.relays)
				s.checkOwnWrites()
				s.checkSharedWrites()
				s.checkMissedAliases()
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

	outages  uint64 // the relay's count at the time of the write
	wasStale bool
}

func (w lastWrite) isLocal() bool {
	return w.value == inProgress || isRejection(w.value)
}

// mayBeForgotten reports whether the value is a local one, and its relay has been stale since the write.
func (w lastWrite) mayBeForgotten() bool {
	return w.isLocal() && (w.wasStale || w.relay.node.Outages() > w.outages)
}

func rejectionBy(r *relay) string {
	return rejected + " for " + r.node.Name()
}

func isRejection(value string) bool {
	return strings.HasPrefix(value, rejected)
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
	case percent < 37:
		s.writePrivateKey(r, number, result)
	case percent < 45:
		s.writePrivateKey(r, number, rejectionBy(r))
	case percent < 52:
		s.writePrivateKey(r, number, inProgress)
	case percent < 60:
		s.writePrivateKey(r, number, "")
	case percent < 70:
		r.write(contestedKey(number), result)
	case percent < 77:
		r.write(contestedKey(number), rejectionBy(r))
	case percent < 80:
		r.operate(&tables.WriteEntry{Table: table, Key: []byte(contestedKey(number)), Value: []byte(rejected)})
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
	_, isStale := r.node.Outage()
	s.lastWrites[key] = lastWrite{relay: r, value: value, outages: r.node.Outages(), wasStale: isStale}
	if isRejection(value) {
		// An earlier probe may date from before an outage. It gets a result of its own, so that the rejection belongs to a new probe.
		r.write(key, value)
		r.write(key, inProgress)
	}
	r.write(key, value)
}

func (s *scenario) checkOwnWrites() {
	for key, write := range s.lastWrites {
		if !write.mayBeForgotten() {
			write.relay.wantLookup(key, write.value)
		}
	}
}

func (s *scenario) checkRejections() {
	keys := slices.Collect(maps.Keys(s.lastWrites))
	for number := range keysOfEachKind {
		keys = append(keys, contestedKey(number))
	}
	for _, r := range s.relays {
		for _, key := range keys {
			if value := r.lookup(key); isRejection(value) && value != rejectionBy(r) {
				r.t.Fatalf("step %d: %s has %q for %s", s.step, r.node.Name(), value, key)
			}
		}
	}
}

func (s *scenario) checkSharedWrites() {
	for _, r := range s.relays {
		for key, write := range s.lastWrites {
			if !write.isLocal() {
				r.wantLookup(key, write.value)
			}
		}
		for number := range keysOfEachKind {
			checkContestedKey(r, contestedKey(number))
		}
	}
}

// checkContestedKey ensures that a daemon reads the raft table, apart from rejections, and that no daemon has shared a rejection.
func checkContestedKey(r *relay, key string) {
	committed, _ := r.node.FSM().State().Table(table)
	want, _ := committed.Get([]byte(key))
	if string(want) == rejected {
		want = nil
	}
	if isRejection(string(want)) {
		r.t.Fatalf("the raft table has %q for %s", want, key)
	}
	if r.lookup(key) != rejectionBy(r) {
		r.wantLookup(key, string(want))
	}
}

// checkMissedAliases cuts off one relay, while the alias "new" replaces the alias "old". No relay may keep its results for them.
func (s *scenario) checkMissedAliases() {
	order := s.random.Perm(len(s.relays))
	isolated, connected := s.relays[order[0]], s.relays[order[1]]
	isolated.network.disconnect()
	time.Sleep(10 * time.Second)
	connected.mustOperate(createTable("aliases", dict.Settings{}))
	connected.mustOperate(putKey("aliases", "new"))
	isolated.write("new", rejectionBy(isolated))
	isolated.write("old", valid)
	time.Sleep(time.Duration(s.random.IntN(5000)) * time.Millisecond)

	isolated.network.reconnect()
	awaitAgreement(isolated.t, s.relays)
	for _, r := range s.relays {
		r.wantLookup("new", "")
		r.wantLookup("old", "")
	}
}
