package source

import (
	"cmp"
	"hash/maphash"
	"strconv"

	"postraft/dict"
)

// A limit counts the values or the LDAP entries of each key. Postfix defers the mail of a key that has too many. A table cannot
// hold a failure, so such a key keeps its values, and the reading gets a notice.
type limit struct {
	file   *file
	name   string         // of the setting
	max    int            // 0 if nothing is to be counted
	counts map[uint64]int // by the hash of the key, which needs less memory than the key
	seed   maphash.Seed
	folded []byte // a buffer
}

func (f *file) newLimit(name string) *limit {
	n, err := strconv.Atoi(cmp.Or(f.settings[name], "0"))
	if err != nil {
		f.notice("%s has no effect: it is not a number", name)
	}
	return &limit{file: f, name: name, max: n, counts: map[uint64]int{}, seed: maphash.MakeSeed()}
}

func (l *limit) count(key []byte) {
	if l.max <= 0 {
		return
	}
	l.folded = dict.AppendFold(l.folded[:0], key)
	hash := maphash.Bytes(l.seed, l.folded)
	if l.counts[hash]++; l.counts[hash] > l.max {
		l.file.notice("%s = %d has no effect: a key over it keeps all its values, where Postfix defers its mail", l.name, l.max)
		l.max, l.counts = 0, nil
	}
}
