package fsm

import (
	"fmt"
	"maps"

	"github.com/hashicorp/raft"

	"postraft/dict"
)

var errUncommittedTail = fmt.Errorf("only a leader knows whether the newest entries of the log are committed: %w", dict.ErrRetry)

// An uncommittedTail lists the keys that the entries at the end of the log would change. Only a leader knows whether
// these entries are committed.
type uncommittedTail struct {
	index, term uint64                         // of the last of these entries
	all         bool                           // any key of any table may change
	tables      map[string]map[string]struct{} // table -> keys; a nil set means all keys
}

// SetUncommittedTail takes the entries at the end of the log that may not be committed. Until raft has applied or
// replaced them, a lookup of a key that they may change fails with dict.ErrRetry. It must be called before raft runs.
func (f *FSM) SetUncommittedTail(entries []*raft.Log) {
	if len(entries) == 0 {
		return
	}
	last := entries[len(entries)-1]
	tail := &uncommittedTail{index: last.Index, term: last.Term, tables: map[string]map[string]struct{}{}}
	after := f.clone()
	after.ApplyBatch(entries)
	tail.all = after.Err() != nil
	for name, h := range after.history.tables {
		keys := map[string]struct{}{}
		for _, r := range h.records {
			// A network of a cidr table affects many keys.
			if t := after.State().tables[name]; r.Whole || t != nil && t.Type == dict.TypeCIDR {
				keys = nil
				break
			}
			keys[string(r.Key)] = struct{}{}
		}
		tail.tables[name] = keys
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	next := *f.State()
	next.tail = tail
	f.publish(&next)
}

// clone returns a copy of f without its history. It shows what commands would do, and f does not change.
func (f *FSM) clone() *FSM {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := New(Options{})
	c.state.Store(f.State())
	c.sessions, c.stages = maps.Clone(f.sessions), maps.Clone(f.stages)
	c.history.keepAll = true
	return c
}

// HasUncommittedTail reports whether the log ends with entries that may not be committed. Keys that they may change
// cannot be looked up.
func (s *State) HasUncommittedTail() bool { return s.tail != nil }

// afterEntry returns the tail that remains once the entry index of this term is applied: u, or nil. A later term, or an
// index beyond the tail, means that a leader has committed or replaced all of its entries.
func (u *uncommittedTail) afterEntry(index, term uint64) *uncommittedTail {
	if u == nil || term > u.term || index >= u.index {
		return nil
	}
	return u
}

func (u *uncommittedTail) mayChangeKey(table string, key []byte) bool {
	keys, ok := u.tables[table]
	if ok && keys != nil {
		_, ok = keys[string(key)]
	}
	return ok || u.all
}

func (u *uncommittedTail) mayChangeTable(table string) bool {
	_, ok := u.tables[table]
	return ok || u.all
}
