package sourcesync

import (
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/api"
)

// A table is stalled while this node lacks the evidence that the table has all changes of its source or watched file. The relay then
// defers unknown recipients instead of rejecting them.
//
// The Coordinator updates its doubts (doubts.go) in the background, and publishes them as an assessment, which lookups read without a
// lock. A lookup can come between an interruption and the next update, so Stalls itself checks that there has been none.

// A Stall says that a table may lack changes of its source or watched file.
type Stall = api.StaleTable

// An assessment is the result of one update of the doubts. It is immutable.
type assessment struct {
	index   uint64 // that the node had applied
	outages uint64 // the value of cluster.Node.Outages that the doubts account for

	stalls  []Stall  // sorted by table
	current []string // the other synchronized tables
}

// Stalls returns the stalls of this node, sorted by table. It does not block. The caller must not modify the result.
func (s *Syncer) Stalls() []Stall {
	c := s.coordinator.Load()
	if c == nil {
		return nil
	}
	last := c.assessment.Load()
	state := c.node.FSM().State()
	hadOutage := c.node.Outages() != last.outages
	if !hadOutage && state.Index == last.index {
		return last.stalls
	}

	stalls := last.stalls
	for _, table := range last.current {
		if hadOutage || c.wasRestored(state, table, last.index) {
			stalls = withTransientStall(stalls, table, awaitingSync)
		}
	}
	return stalls
}

// withTransientStall returns a copy of some sorted stalls that also has one for a table.
func withTransientStall(stalls []Stall, table, reason string) []Stall {
	i, exists := slices.BinarySearchFunc(stalls, table, func(stall Stall, table string) int { return strings.Compare(stall.Table, table) })
	if exists {
		return stalls
	}
	return slices.Insert(slices.Clone(stalls), i, Stall{Table: table, Reason: reason, Since: time.Now().UTC(), Transient: true})
}

// IsSynchronized reports whether some node has a source or a watched file for a table. It does not block.
func (s *Syncer) IsSynchronized(table string) bool {
	c := s.coordinator.Load()
	if c == nil {
		return false
	}
	known := c.site.Load()
	_, hasSource := known.sources[table]
	return hasSource || len(known.watchers[table]) > 0
}

// assessLocked updates the doubts, and publishes them.
func (c *Coordinator) assessLocked(known *site) {
	last := c.assessment.Load()
	outages := c.node.Outages() // This comes first, so that an outage which begins during the update is not accounted for.
	_, isCutOff := c.node.Outage()
	state := c.node.FSM().State()

	seen := observation{
		now:         time.Now(),
		applied:     state.Index,
		isCutOff:    isCutOff,
		evidence:    c.collectEvidence(known),
		interrupted: map[string]bool{},
	}
	if leader := c.node.LeaderID(); leader != c.node.ID() {
		seen.ofLeader = known.stalls[leader]
	}
	next := &assessment{index: state.Index, outages: outages}
	if isCutOff {
		next.outages = 0 // An outage is accounted for when it has ended.
	} else {
		for table := range seen.evidence {
			seen.interrupted[table] = outages != last.outages || c.wasRestored(state, table, last.index)
		}
	}

	c.doubts = c.doubts.advance(seen)
	next.stalls = c.doubts.stalls()
	for _, table := range slices.Sorted(maps.Keys(seen.evidence)) {
		if _, isDoubted := c.doubts[table]; !isDoubted {
			next.current = append(next.current, table)
		}
	}
	if _, hasExchanged := c.actingLeader(); !hasExchanged && known.lacksOthers {
		for table := range state.Each() {
			if !dict.IsReserved(table) {
				next.stalls = withTransientStall(next.stalls, table, "this node has yet to learn which tables have a source")
			}
		}
	}
	c.assessment.Store(next)
}
