package fallbacks

// An operator can override an original for one key in two ways, and the raft table then answers:
//
//   - A temporary value, as from "postraft put --expires 1h", lasts until it expires.
//   - A forced value, from "postraft put --force", lasts until a sync has seen it.
//
// No table marks its forced values. They follow from the history, which says who has written each key last.

import (
	"bytes"
	"maps"
	"sync"

	"postraft/fsm"
)

// ForcedKeys returns the keys of a table whose permanent values an operator has written, and no sync has seen since.
//
// A sync that finds another value in the database writes that, which the history records. If it finds nothing to change, it must refresh
// the table instead, which means to give it a new version with the same entries.
func ForcedKeys(history *fsm.History, state *fsm.State, name string) map[string]bool {
	table, exists := state.Table(name)
	records, _ := history.Since(state, name, history.LastRefresh(name).Index)
	if !exists || len(records) == 0 {
		return nil
	}
	// A restart makes the history forget a refresh. But only a refresh gives the table a version without leaving a record.
	if wasRefreshedLast := records[len(records)-1].Index < table.Version; wasRefreshedLast {
		return nil
	}
	forced := map[string]bool{}
	for _, record := range records {
		switch {
		case record.Whole:
			clear(forced)
		case forcesValue(record):
			forced[string(record.Key)] = true
		case changesPermanentValue(record):
			delete(forced, string(record.Key))
		}
	}
	return forced
}

// forcesValue reports whether an operator has given a key another permanent value with this change.
func forcesValue(record fsm.Record) bool {
	isByOperator := record.Way == fsm.WayCommand || record.Way == fsm.WayUndo
	return isByOperator && record.NewItem().Permanent.Value != nil && changesPermanentValue(record)
}

func changesPermanentValue(record fsm.Record) bool {
	return !bytes.Equal(record.NewItem().Permanent.Value, record.OldItem().Permanent.Value)
}

// uncommittedOverrides returns the keys of a table that are overridden after some entry of the uncommitted tail. Their lookups wait for
// a leader, instead of getting the answer of the server.
func uncommittedOverrides(machine *fsm.FSM, state *fsm.State, name string) map[string]bool {
	keys := map[string]bool{}
	if !state.HasUncommittedTail() {
		return keys
	}
	// The record of a whole table does not list the keys that it adds. These show in a later record, or else in the last version.
	committed, _ := state.Table(name)
	addTemporaryKeys := func(version *fsm.Table) {
		for key, item := range version.AnnotatedItems() {
			if item.IsTemporary() && !item.Equal(committed.Item(key)) {
				keys[string(key)] = true
			}
		}
	}
	for _, record := range machine.UncommittedRecords(name) {
		if record.Whole {
			addTemporaryKeys(record.Before)
		} else if forcesValue(record) || record.OldItem().IsTemporary() || record.NewItem().IsTemporary() {
			keys[string(record.Key)] = true
		}
	}
	last, _ := state.AfterTail().Table(name)
	addTemporaryKeys(last)
	return keys
}

// A forcedKeyCache has the ForcedKeys and the uncommittedOverrides of one version of each table. It is safe for concurrent use.
type forcedKeyCache struct {
	mu      sync.Mutex // guards byTable
	byTable map[string]cachedKeys
}

type cachedKeys struct {
	of      *fsm.Table // the version of the table; nil if it does not exist
	hasTail bool       // the log had an uncommitted tail
	keys    map[string]bool
}

// IsOverridden implements proxy.Config.Catalog.
func (k *Keeper) IsOverridden(raftTable string, key []byte) bool {
	machine := k.parts.Node.FSM()
	state := machine.State()
	table, _ := state.Table(raftTable)
	if table.HasTemporaryValue(key, k.parts.Node.BanClock()) {
		return true
	}

	cache := &k.forced
	cache.mu.Lock()
	defer cache.mu.Unlock()
	cached := cache.byTable[raftTable]
	if cached.of != table || cached.hasTail != state.HasUncommittedTail() {
		cached = cachedKeys{of: table, hasTail: state.HasUncommittedTail(), keys: uncommittedOverrides(machine, state, raftTable)}
		maps.Copy(cached.keys, ForcedKeys(machine.History(), state, raftTable))
		cache.byTable[raftTable] = cached
	}
	return cached.keys[string(key)]
}
