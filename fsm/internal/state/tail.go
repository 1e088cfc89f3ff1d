package state

import (
	"fmt"

	"postraft/dict"
)

var errUncommittedTail = fmt.Errorf("only a leader knows whether the newest entries of the log are committed: %w", dict.ErrRetry)

// A Tail lists the keys that the entries at the end of the log would change. Only a leader knows whether these entries are
// committed, so a State with a Tail does not answer for those keys.
type Tail struct {
	Index, Term uint64                         // of the last of these entries
	All         bool                           // any key of any table may change
	Keys        map[string]map[string]struct{} // by table; a nil set means all keys
}

// WithTail returns s with an uncommitted tail. The caller must not change the tail afterwards.
func WithTail(s *State, tail *Tail) *State {
	next := *s
	next.tail = tail
	return &next
}

// InheritTail returns s with the tail of the State that it succeeds, unless s is past that tail. A later term, or an index at the end
// of the tail, means that a leader has committed or replaced all of its entries.
func InheritTail(s, previous *State) *State {
	tail := previous.tail
	if tail == nil || s.Term > tail.Term || s.Index >= tail.Index {
		return s
	}
	return WithTail(s, tail)
}

// HasUncommittedTail reports whether the log ends with entries that may not be committed. Keys that they may change
// cannot be looked up.
func (s *State) HasUncommittedTail() bool { return s.tail != nil }

func (t *Tail) mayChangeKey(name string, key []byte) bool {
	keys, ok := t.Keys[name]
	if ok && keys != nil {
		_, ok = keys[string(key)]
	}
	return ok || t.All
}

func (t *Tail) mayChangeTable(name string) bool {
	_, ok := t.Keys[name]
	return ok || t.All
}
