package staleness

import (
	"sync"
	"sync/atomic"
	"time"

	"postraft/ops/api"
)

// Postfix needs several lookups to search for one recipient, and a table can recover between two of them:
//
//	new@example.com   not found, because the table is stale
//	                  the entry arrives, and the table is current
//	@example.com      not found, so Postfix would reject the recipient
//
// A request does not say to which search it belongs. So a table that has answered "not found" while it was stale remains stale until
// that search must have ended.

// searchTime is the longest time between the first and the last lookup for one recipient. It is usually below a millisecond.
const searchTime = 500 * time.Millisecond

// openSearches remembers the stale tables that have just had a miss. The zero value has none, and it is safe for concurrent use.
type openSearches struct {
	// end is when the last of the searches ends. It is nil after that, so that a lookup in current tables needs no lock and no clock.
	end atomic.Pointer[time.Time]

	mu      sync.Mutex // guards byTable
	byTable map[string]openSearch
}

type openSearch struct {
	state api.StaleTable // of the table, at the time of the miss
	end   time.Time
}

// add records a miss in a stale table.
func (s *openSearches) add(state api.StaleTable) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byTable == nil {
		s.byTable = map[string]openSearch{}
	}
	end := time.Now().Add(searchTime)
	s.byTable[state.Table] = openSearch{state: state, end: end}
	s.end.Store(&end)
}

// isEmpty reports whether all searches have ended.
func (s *openSearches) isEmpty() bool {
	end := s.end.Load()
	return end == nil || time.Now().After(*end) && s.end.CompareAndSwap(end, nil)
}

// staleness reports whether a search that has seen a table stale may still be under way, and returns what it has seen.
func (s *openSearches) staleness(table string) (state api.StaleTable, isStale bool) {
	if s.isEmpty() {
		return api.StaleTable{}, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	search := s.byTable[table]
	if time.Now().After(search.end) {
		return api.StaleTable{}, false
	}
	return search.state, true
}
