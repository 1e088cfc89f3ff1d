package fsm

import (
	"fmt"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/packedtest"
)

// clearTable imports no entries into a table.
func (m *machine) clearTable(name string) {
	m.importParts(StagePart{Table: name, Type: dict.TypeHash})
}

// filledState returns a state whose table "t" has some settings and a number of entries.
func filledState(t testing.TB, settings dict.Settings, size int) *State {
	entries := map[string]string{}
	for i := range size {
		entries[fmt.Sprintf("user%d@example.com", i)] = "0:0:1798761600:250 ok"
	}
	m := newMachine(t)
	m.cached("t", settings)
	m.importParts(StagePart{Table: "t", Type: dict.TypeHash, Blocks: packedtest.Blocks(entries)})
	m.wantLen("t", size)
	return m.f.State()
}

// clearFrom clears the table "t" in a new machine that starts with a state. The state is immutable, so it can be used again.
func clearFrom(t testing.TB, filled *State) {
	m := newMachine(t)
	m.f.state.Store(filled)
	m.index = filled.Index
	m.clearTable("t")
	m.wantLen("t", 0)
}

// TestFSM_ClearedCache ensures that a cache keeps its clock and its counts when it is cleared, and that later entries expire.
func TestFSM_ClearedCache(t *testing.T) {
	m := newMachine(t)
	m.cached("c", dict.Settings{ExpireAfter: time.Minute, MaxEntries: 1})
	m.put("c", "a", "1")
	m.put("c", "b", "1")
	m.pass("c", time.Second)
	m.clearTable("c")
	m.wantKeys("c", ", 0 expired, 1 evicted")
	if clock := tableOf(m.f, "c").Clock(); clock != time.Second {
		t.Errorf("the clock shows %v", clock)
	}

	m.put("c", "c", "1")
	m.pass("c", time.Minute)
	m.wantKeys("c", "c, 0 expired, 1 evicted")
	m.pass("c", time.Minute)
	m.wantKeys("c", ", 1 expired, 1 evicted")
}

// TestFSM_ClearingCost ensures that the entries of a cache are not removed one by one, because all other writes would wait for that.
func TestFSM_ClearingCost(t *testing.T) {
	allocations := func(settings dict.Settings) float64 {
		filled := filledState(t, settings, 20_000)
		return testing.AllocsPerRun(3, func() { clearFrom(t, filled) })
	}
	ordinary := allocations(dict.Settings{})
	if cache := allocations(dict.Settings{ExpireAfter: dict.Day}); cache > 2*ordinary {
		t.Errorf("clearing takes %v allocations for a cache, and %v for an ordinary table", cache, ordinary)
	}
}

// BenchmarkApply_Clear measures how long other writes wait while an ordinary table or a cache is cleared.
func BenchmarkApply_Clear(b *testing.B) {
	for _, size := range []int{100_000, 1_000_000} {
		for _, settings := range []dict.Settings{{}, {ExpireAfter: dict.Day, MaxEntries: 1_000_000}} {
			b.Run(fmt.Sprintf("entries=%d/cache=%v", size, settings.IsCache()), func(b *testing.B) {
				filled := filledState(b, settings, size)
				for b.Loop() {
					clearFrom(b, filled)
				}
			})
		}
	}
}
