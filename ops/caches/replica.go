package caches

import (
	"fmt"
	"slices"
	"sync"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/fsm"
)

// A replica presents the raft tables of a node to the buffer of cache writes. It implements proxy.CacheTables.
//
// It answers even from stale tables, and takes a missing or unusable table for an empty one. That would be wrong for a table of recipients.
// But after a miss in its cache, verify(8) merely probes the address again, whereas after an error it defers the mail.
type replica struct {
	node *cluster.Node

	mu          sync.Mutex            // guards the fields below
	generations map[string]generation // by table, for those that the buffer has read

	// These are the last results of Freshness.
	catchUps      uint64
	tablesVersion uint64
	versionIndex  uint64 // the log index for which tablesVersion was computed; 0 if it must be computed again
}

// A generation says when an operator last replaced a table. The buffer discards the writes that it took before that.
type generation struct {
	replacedAt uint64 // log index of the last drop, import or restore; 0 if none was seen
	checkedTo  uint64 // log index up to which the history has been searched for those
}

func newReplica(node *cluster.Node) *replica {
	return &replica{node: node, generations: map[string]generation{}}
}

func (r *replica) Get(name, key string) (value []byte, found bool, replacedAt uint64) {
	state := r.node.FSM().State()
	if table := r.usableTable(state, name); table != nil {
		value, found = table.Get([]byte(key))
	}
	return value, found, r.lastReplacement(state, name)
}

func (r *replica) Next(name string, after []byte) (key, value []byte, found bool) {
	table := r.usableTable(r.node.FSM().State(), name)
	if table == nil {
		return nil, nil, false
	}
	return table.Next(after)
}

func (r *replica) CheckRead(name string) error {
	table, exists := r.node.FSM().State().Table(name)
	if !exists || table.Settings.MaxStaleness == 0 {
		return nil
	}
	return r.node.CheckServingCache(name)
}

func (r *replica) CheckWrite(name string) error {
	table, exists := r.node.FSM().State().Table(name)
	if exists && fallback.IsCopy(name, table.Item) {
		return fmt.Errorf("table %s: %w: it is the fallback copy of an SQL or LDAP table", name, dict.ErrReadOnly)
	}
	return nil
}

// Freshness lets the buffer discard what verify(8) has learned while the node was stale.
func (r *replica) Freshness() (catchUps uint64, isStale bool, tablesVersion uint64) {
	endedOutages := r.node.Outages()
	_, isStale = r.node.Outage()
	if isStale {
		endedOutages--
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	// The node counts an outage a moment after it has become stale. The result must not fall during that moment.
	r.catchUps = max(r.catchUps, endedOutages)
	if state := r.node.FSM().State(); state.Index != r.versionIndex {
		r.tablesVersion = r.sumOfVersionsLocked(state)
		r.versionIndex = state.Index
	}
	return r.catchUps, isStale, r.tablesVersion
}

// sumOfVersionsLocked adds up the versions of the tables that a probe may depend on. Unlike their maximum, the sum also shows a drop.
func (r *replica) sumOfVersionsLocked(state *fsm.State) uint64 {
	var sum uint64
	for name, table := range state.Each() {
		_, isBuffered := r.generations[name]
		if !isBuffered && !table.Settings.IsPostfixCache() && !dict.IsReserved(name) {
			sum += table.Version
		}
	}
	return sum
}

// usableTable returns nil if a table is missing, or if the node's tables are incomplete or differ from those of the cluster.
func (r *replica) usableTable(state *fsm.State, name string) *fsm.Table {
	const anyTable = "" // The max-staleness of the table is left to CheckRead.
	if r.node.CheckServingCache(anyTable) != nil {
		return nil
	}
	table, _ := state.Table(name)
	return table
}

// isInUse reports whether the buffer may have entries for a table.
func (r *replica) isInUse(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, isKnown := r.generations[name]
	return isKnown
}

// lastReplacement returns the log index of the last drop, import or restore of a table. It reads each record of the history only once.
func (r *replica) lastReplacement(state *fsm.State, name string) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	known, isKnown := r.generations[name]
	if isKnown && state.Index <= known.checkedTo {
		return known.replacedAt
	}
	if !isKnown {
		r.versionIndex = 0 // The table no longer counts for tablesVersion.
	}

	records, _ := r.node.FSM().History().Records(state, name)
	for _, record := range slices.Backward(records) {
		if record.Index <= known.checkedTo {
			break
		}
		if isReplacement(record) {
			known.replacedAt = record.Index
			break
		}
	}
	known.checkedTo = state.Index
	r.generations[name] = known
	return known.replacedAt
}

// isReplacement reports whether a change is part of a drop, an import or a restore.
func isReplacement(record fsm.Record) bool {
	switch record.Way {
	case fsm.WayImport, fsm.WayMerge, fsm.WayApply, fsm.WayWatchFile, fsm.WayServer, fsm.WayRestore, fsm.WaySnapshot:
		return true
	default:
		return record.Dropped
	}
}
