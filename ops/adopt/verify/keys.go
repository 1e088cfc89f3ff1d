package verify

import (
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
)

// A comparison proves only as much as its keys cover. Besides the keys that postraft has read from a table, it therefore needs keys
// that postraft may have missed or folded wrongly, and keys that neither table should have.

// The numbers of test keys besides those of the table.
const (
	absentKeys = 1000
	caseKeys   = 1000
	otherKeys  = 3000 // from each other table, to test pattern tables
)

// A keyList collects distinct keys that postmap(1) can look up.
type keyList struct {
	keys []string
	seen map[string]bool
}

// add reports whether the key was added.
func (l *keyList) add(key string) bool {
	if l.seen[key] || key == "" || strings.ContainsAny(key, "\n\x00") {
		return false
	}
	l.seen[key] = true
	l.keys = append(l.keys, key)
	return true
}

// testKeys returns the keys for testing a table with the content of source, and how many of them were made up. They are:
//
//   - its keys except for SkipKeys, or keys that may match the rules of a pattern table
//   - its ExtraKeys, which were derived independently of its entries
//   - for a pattern table, keys from all sources
//   - some of these in another case
//   - similar keys that the source does not have
func testKeys(source *load.Source, all []*load.Source) (keys []string, absent int) {
	list := &keyList{seen: map[string]bool{}}
	isPattern := source.Text != nil
	stored := map[string]bool{}
	index := 0
	for key := range source.Keys() {
		if !isPattern {
			stored[key] = true
		}
		if index%(source.SkipKeys+1) == 0 {
			list.add(key)
			list.add(strings.TrimRight(key, " ")) // A server may pad its keys, but Postfix looks them up without padding.
		}
		index++
	}
	for _, key := range source.ExtraKeys {
		list.add(key)
	}
	if isPattern {
		for _, other := range all {
			list.addFirst(other, otherKeys)
		}
	}

	models := append(slices.Clone(list.keys), "postmaster@example.com")
	for _, key := range models[:min(len(models), caseKeys)] {
		list.add(strings.ToUpper(key))
	}
	for round := 0; absent < absentKeys && round < 10*absentKeys; round++ {
		key := variant(models[round%len(models)], round)
		if !stored[string(dict.Fold([]byte(key)))] && list.add(key) {
			absent++
		}
	}
	return list.keys, absent
}

// addFirst adds up to limit keys of a source.
func (l *keyList) addFirst(source *load.Source, limit int) {
	for key := range source.Keys() {
		if limit == 0 {
			return
		}
		limit--
		l.add(key)
	}
}

// variant returns a key that is similar to the given one, and different in each round.
func variant(key string, round int) string {
	at := max(strings.LastIndexByte(key, '@')+round%2, 0) // before or after the @
	return key[:at] + strconv.Itoa(round) + key[at:]
}
