package tablecf

import (
	"cmp"
	"hash/maphash"
	"strconv"

	"postraft/dict"
)

// A Limit watches a setting such as expansion_limit, which limits the results for one key. Postfix defers the mail for a key that has too
// many. A raft table cannot hold a failure, so such a key keeps all its values, and the operator gets a notice.
type Limit struct {
	name  string // of the setting
	max   int    // 0 if there is nothing to count
	notes *Notes

	counts map[uint64]int // by the hash of the key, which needs less memory than the key
	seed   maphash.Seed
	folded []byte // a buffer
}

// NewLimit returns the limit in the named setting of a file.
func NewLimit(file *File, name string, notes *Notes) *Limit {
	limit, err := strconv.Atoi(cmp.Or(file.Get(name), "0"))
	if err != nil {
		notes.Notice("%s has no effect: it is not a number", name)
	}
	return &Limit{
		name:   name,
		max:    limit,
		notes:  notes,
		counts: map[uint64]int{},
		seed:   maphash.MakeSeed(),
	}
}

// Count records one more result for a key.
func (l *Limit) Count(key []byte) {
	if l.max <= 0 {
		return
	}
	l.folded = dict.AppendFold(l.folded[:0], key)
	hash := maphash.Bytes(l.seed, l.folded)
	l.counts[hash]++
	if l.counts[hash] <= l.max {
		return
	}
	l.notes.Notice("%s = %d has no effect: a key over it keeps all its values, where Postfix defers its mail", l.name, l.max)

	// One notice is enough, so the counting ends.
	l.max = 0
	l.counts = nil
}
