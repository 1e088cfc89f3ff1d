package site

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

func TestMain(m *testing.M) {
	kit.Main(m)
}

// TestSite_KeepsMailFlowing checks the invariants of the package comment, on a site with three relays and on one with two.
func TestSite_KeepsMailFlowing(t *testing.T) {
	testkit.Long(t)
	needRootAndServers(t)
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("SITE_SEED"), "1"), 10, 64)
	must(t, err)
	programs := filepath.Dir(kit.Program(t, "postraft"))

	for _, relays := range []int{3, 2} {
		t.Run(fmt.Sprint(relays, "-relays"), func(t *testing.T) {
			t.Parallel()
			t.Logf("SITE_SEED=%d", seed)
			random := rand.New(rand.NewPCG(seed, uint64(relays)))
			s := newSite(t, programs, relays)
			s.checkHealthy()
			for name := range eventNames(t, random) {
				s.runEvent(name, s.relays[random.IntN(relays)])
			}
			t.Logf("background messages: %d accepted, %d deferred", s.traffic.accepted.Load(), s.traffic.deferred.Load())
		})
	}
}

func needRootAndServers(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	for _, program := range []string{"/usr/sbin/postfix", "/usr/sbin/mariadbd", "/usr/sbin/bridge", "/usr/bin/strace"} {
		if _, err := os.Stat(program); err != nil {
			t.Skip("needs " + program)
		}
	}
}

// runEvent changes the tables first, so that each failure meets recipients that no original file has.
func (s *site) runEvent(name string, victim *relay) {
	run, ok := eventsByName()[name]
	if !ok {
		s.t.Fatalf("SITE_EVENTS: there is no event %q", name)
	}
	s.t.Logf("%s %s, %s", time.Now().Format(time.TimeOnly), name, victim.name)
	s.traffic.add(s.putRecipients(s.neighbour(victim), "--wait-all")...)
	run(s, victim)
	s.checkHealthy()
}

// eventNames returns the events of a run. No event comes again before all have come.
func eventNames(t *testing.T, random *rand.Rand) iter.Seq[string] {
	if chosen := os.Getenv("SITE_EVENTS"); chosen != "" {
		return strings.SplitSeq(chosen, ",")
	}
	duration, err := time.ParseDuration(cmp.Or(os.Getenv("SITE_DURATION"), "1m"))
	must(t, err)
	end := time.Now().Add(duration)
	names := slices.Sorted(maps.Keys(eventsByName()))
	return func(yield func(string) bool) {
		for {
			for _, i := range random.Perm(len(names)) {
				if !yield(names[i]) || time.Now().After(end) {
					return
				}
			}
		}
	}
}
