package sourcesync

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/packed"
)

// An orderedServer has 50 keys whose two values come in random order, and the key "relay", whose order is deliberate.
type orderedServer struct {
	t        *testing.T
	random   *rand.Rand // nil once the server has been told to sort
	relays   []string
	readings int

	tracker orderTracker
	table   *packed.Table
}

func (s *orderedServer) read() (dict.Content, error) {
	s.readings++
	return dict.LoadRowsWithin(nil, func(add func(key, value []byte) error) error {
		for i := range 50 {
			first := 0
			if s.random != nil {
				first = s.random.IntN(2)
			}
			add(fmt.Append(nil, "key", i), fmt.Append(nil, first))
			add(fmt.Append(nil, "key", i), fmt.Append(nil, 1-first))
		}
		for _, relay := range s.relays {
			add([]byte("relay"), []byte(relay))
		}
		return nil
	})
}

// sync updates the table, and returns the entries that have changed.
func (s *orderedServer) sync(thorough bool) map[string]string {
	s.t.Helper()
	reading, _ := s.read()
	entries, err := s.tracker.settle(s.t.Context(), orderCheck{
		table:    s.table,
		reading:  reading,
		readTime: time.Millisecond,
		reread:   s.read,
		thorough: thorough,
	})
	if err != nil {
		s.t.Fatal(err)
	}
	changed := map[string]string{}
	for key, value := range entries {
		if before, _ := s.table.Get(key); string(before) != string(value) {
			changed[string(key)] = string(value)
		}
	}
	s.table, err = packed.Build(entries)
	if err != nil {
		s.t.Fatal(err)
	}
	return changed
}

// TestOrderTracker ensures that a random order causes no changes and soon no additional readings, that a deliberate one is
// applied at once, and that the order of an unstable key is applied after the server has settled.
func TestOrderTracker(t *testing.T) {
	t.Parallel()
	for _, thorough := range []bool{false, true} {
		s := &orderedServer{t: t, random: rand.New(rand.NewPCG(1, 2)), relays: []string{"b", "a"}, table: &packed.Table{}}
		s.sync(thorough)
		for range 20 {
			if changed := s.sync(thorough); len(changed) > 0 {
				t.Fatalf("a random order has changed %v", changed)
			}
		}
		before := s.readings
		s.sync(false)
		if s.readings != before+1 {
			t.Errorf("a sync of known unstable keys took %d readings", s.readings-before)
		}

		s.relays = []string{"a", "b"}
		if changed := s.sync(thorough); !maps.Equal(changed, map[string]string{"relay": "a,b"}) {
			t.Errorf("swapping the relays has changed %v", changed)
		}

		s.random = nil
		s.sync(thorough)
		for i := 1; i < stableReadings && !thorough; i++ {
			s.sync(false)
		}
		for key, value := range s.table.All() {
			if string(value) == "1,0" {
				t.Errorf("thorough %v: %s has not adopted the server's stable order", thorough, key)
			}
		}
	}
}
