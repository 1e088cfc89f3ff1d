package aliases

// A site may have hundreds of tables in virtual_alias_maps, one for each customer. Looking up each member of each alias in all of them
// would take quadratic time. This file searches such a list with one lookup in an index.

import (
	"hash/maphash"
	"slices"

	"postraft/fsm"
)

// minIndexedTables is the number of tables from which an index is faster than a lookup in each.
const minIndexedTables = 4

// fixedTables is a list of tables with fixed keys, in which the first table that has a key answers.
type fixedTables struct {
	tables  []*fsm.Table
	entries int // in all tables
	lookups int // in single tables, so far

	// firstTable has, for the hash of each key, the position of the first table that has such a key. Building it costs about one lookup for
	// each entry, so it stays nil until that many lookups have been made. The review of a small change therefore never builds it.
	firstTable map[uint64]int
	seed       maphash.Seed
}

func newFixedTables(first *fsm.Table) *fixedTables {
	f := &fixedTables{seed: maphash.MakeSeed()}
	f.add(first)
	return f
}

// add appends a table. It must not be called after get.
func (f *fixedTables) add(table *fsm.Table) {
	f.tables = append(f.tables, table)
	f.entries += table.Len()
}

// get returns the value of a key in the first table that has it.
func (f *fixedTables) get(key []byte) (value []byte, found bool) {
	for _, table := range f.tablesFor(key) {
		f.lookups++
		value, found = table.Get(key)
		if found {
			return value, true
		}
	}
	return nil, false
}

// tablesFor returns the end of the list, from the first table that may have a key.
func (f *fixedTables) tablesFor(key []byte) []*fsm.Table {
	if len(f.tables) < minIndexedTables || f.lookups <= f.entries {
		return f.tables
	}
	if f.firstTable == nil {
		f.buildIndex()
	}
	position, isIndexed := f.firstTable[maphash.Bytes(f.seed, key)]
	if !isIndexed {
		return nil
	}
	return f.tables[position:]
}

func (f *fixedTables) buildIndex() {
	f.firstTable = make(map[uint64]int, f.entries)
	for position, table := range slices.Backward(f.tables) {
		for key := range table.All() {
			f.firstTable[maphash.Bytes(f.seed, key)] = position
		}
	}
}
