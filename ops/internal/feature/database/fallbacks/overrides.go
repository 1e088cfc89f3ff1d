package fallbacks

// Postfix gets the answers for a raft table such as raft:alias from its original, mysql:/etc/postfix/alias.cf, for as long as that server
// works. An operator can override the server for one key in two ways, and the raft table then answers:
//
//   - A temporary value, as from "postraft put --expires 1h", lasts until it expires.
//   - A forced value, from "postraft put --force", lasts until a sync has seen it.
//
// No table marks its forced values. They follow from the history, which says who has written each key last.

import (
	"bytes"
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
		value := record.NewItem().Permanent.Value
		switch {
		case record.Whole:
			clear(forced)
		case bytes.Equal(value, record.OldItem().Permanent.Value):
			// Only a note or a temporary value has changed.
		case value != nil && (record.Way == fsm.WayCommand || record.Way == fsm.WayUndo):
			forced[string(record.Key)] = true
		default:
			delete(forced, string(record.Key))
		}
	}
	return forced
}

// A forcedKeyCache has the ForcedKeys of one version of each table. It is safe for concurrent use.
type forcedKeyCache struct {
	mu      sync.Mutex // guards byTable
	byTable map[string]cachedKeys
}

type cachedKeys struct {
	of   *fsm.Table // the version of the table
	keys map[string]bool
}

// IsOverridden implements proxy.Config.Catalog.
func (k *Keeper) IsOverridden(raftTable string, key []byte) bool {
	machine := k.parts.Node.FSM()
	state := machine.State()
	table, exists := state.Table(raftTable)
	if !exists {
		return false
	}
	// An uncommitted override counts too. The lookup then waits for a leader, instead of getting the answer of the server.
	laterTable, _ := state.AfterTail().Table(raftTable)
	if hasTemporaryValue(table, key) || hasTemporaryValue(laterTable, key) {
		return true
	}

	cache := &k.forced
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.byTable[raftTable].of != table {
		cache.byTable[raftTable] = cachedKeys{of: table, keys: ForcedKeys(machine.History(), state, raftTable)}
	}
	return cache.byTable[raftTable].keys[string(key)]
}

func hasTemporaryValue(table *fsm.Table, key []byte) bool {
	return table != nil && table.TemporaryLen() > 0 && table.Item(key).Temporary.Value != nil
}
