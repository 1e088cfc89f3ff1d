package sourcesync

import (
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/api"
)

// While a table is stale, the relay defers unknown recipients instead of rejecting them.
//
// The Coordinator updates the state of each table in the background (stalestate.go), and publishes a staleList, which lookups read without
// a lock. A lookup can come between an outage or a restore and the next update, so StaleTables itself checks that there has been neither.

// A staleList is the result of one update. It is immutable.
type staleList struct {
	madeAt  time.Time
	index   uint64 // that the node had applied
	outages uint64 // the value of cluster.Node.Outages that the list accounts for

	stale   []api.StaleTable // sorted by table
	current []string         // the other synchronized tables, sorted
}

// StaleTables returns the tables that may lack changes of their source or watched file, sorted by name. It does not block. The caller must
// not modify the result.
func (s *Syncer) StaleTables() []api.StaleTable {
	c := s.coordinator.Load()
	if c == nil {
		return nil
	}
	last := c.published.Load()
	state := c.node.FSM().State()
	hadOutage := c.node.Outages() != last.outages
	if !hadOutage && state.Index == last.index {
		return last.stale
	}

	stale := last.stale
	for _, table := range last.current {
		if hadOutage || c.wasRestored(state, table, last.index) {
			stale = withTransient(stale, table, awaitingSync)
		}
	}
	return stale
}

// withTransient returns a sorted list that also has a table, without a warning. It does not modify its argument.
func withTransient(stale []api.StaleTable, table, reason string) []api.StaleTable {
	byName := func(entry api.StaleTable, table string) int { return strings.Compare(entry.Table, table) }
	i, exists := slices.BinarySearchFunc(stale, table, byName)
	if exists {
		return stale
	}
	return slices.Insert(slices.Clone(stale), i, api.StaleTable{Table: table, Reason: reason, Since: time.Now().UTC(), Transient: true})
}

// updateStaleLocked advances the state of each table, and publishes the staleList.
func (c *Coordinator) updateStaleLocked(known *site) {
	last := c.published.Load()
	outages := c.node.Outages() // This comes first, so that an outage which begins during the update is not accounted for.
	_, isCutOff := c.node.Outage()
	state := c.node.FSM().State()

	seen := observation{
		now:         time.Now(),
		applied:     state.Index,
		isCutOff:    isCutOff,
		imports:     c.importStatuses(known),
		interrupted: map[string]bool{},
	}
	if leader := c.node.LeaderID(); leader != c.node.ID() {
		seen.ofLeader = known.stale[leader]
	}
	next := &staleList{madeAt: seen.now, index: state.Index, outages: outages}
	if isCutOff {
		next.outages = 0 // An outage is accounted for when it has ended.
	} else {
		for table := range seen.imports {
			seen.interrupted[table] = outages != last.outages || c.wasRestored(state, table, last.index)
		}
	}

	c.staleStates = c.staleStates.advance(seen)
	next.stale = c.staleStates.list()
	for _, table := range slices.Sorted(maps.Keys(seen.imports)) {
		if _, isStale := c.staleStates[table]; !isStale {
			next.current = append(next.current, table)
		}
	}
	if _, hasExchanged := c.board.Leader(); !hasExchanged && known.lacksOthers {
		for table := range state.Each() {
			if !dict.IsReserved(table) {
				next.stale = withTransient(next.stale, table, "this node has yet to learn which tables have a source")
			}
		}
	}
	c.published.Store(next)
}
