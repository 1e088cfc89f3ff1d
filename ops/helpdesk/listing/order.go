package listing

import (
	"bytes"
	"cmp"
	"math"
	"math/rand/v2"
	"slices"

	"postraft/fsm"
)

// A Column is what entries can be sorted by.
type Column string

// The columns. Any other value stands for the key.
const (
	ByValue  Column = "value"
	ByLength Column = "length" // the number of commas in the value, which orders lists by their members
	ByExpiry Column = "expiry" // permanent entries count as expiring last
)

// An Order is the order of a list. Entries that are equal in the column are ordered by key.
type Order struct {
	Column     Column
	Descending bool
}

// A sortKey stands for one entry while a selection is sorted.
type sortKey struct {
	value   []byte // shares the memory of the table; only for ByValue
	number  uint32 // only for the other columns
	ordinal int32
}

const sortKeyBytes = 32

func (o Order) needsSortKeys() bool {
	return o.Column == ByValue || o.Column == ByLength || o.Column == ByExpiry
}

func (o Order) sortKey(table *fsm.Table, key, value []byte, ordinal int) sortKey {
	sortKey := sortKey{ordinal: int32(ordinal)}
	switch o.Column {
	case ByValue:
		sortKey.value = value
	case ByLength:
		sortKey.number = uint32(bytes.Count(value, []byte(",")))
	case ByExpiry:
		sortKey.number = math.MaxUint32
		if expires := table.Expiry(key); !expires.IsZero() {
			sortKey.number = uint32(min(expires.Unix(), math.MaxUint32-1))
		}
	}
	return sortKey
}

func (o Order) compare(a, b sortKey) int {
	order := cmp.Compare(a.number, b.number)
	if o.Column == ByValue {
		order = bytes.Compare(a.value, b.value)
	}
	switch {
	case order == 0:
		return cmp.Compare(a.ordinal, b.ordinal)
	case o.Descending:
		return -order
	default:
		return order
	}
}

// A ranking collects the first sortKeys in an order. The first pages of a large table then need little memory.
type ranking struct {
	Order
	keys  []sortKey // in no order; its capacity is fixed
	limit int       // how many keys are needed
	bound *sortKey  // no key after this one is needed; nil as long as all may be
}

func (r *ranking) add(key sortKey) {
	if r.bound != nil && r.compare(key, *r.bound) > 0 {
		return
	}
	if len(r.keys) == cap(r.keys) {
		r.sortRange(r.keys, r.limit-1, r.limit)
		r.keys = r.keys[:r.limit]
		r.bound = new(r.keys[r.limit-1])
	}
	r.keys = append(r.keys, key)
}

// ordinals returns the ordinals of the entries from position start up to end, which count from 0.
func (o Order) ordinals(scanned *scan, start, end int) []int {
	if scanned.ranking != nil {
		o.sortRange(scanned.ranking.keys, start, end)
	}
	var ordinals []int
	for position := start; position < end; position++ {
		switch {
		case scanned.ranking != nil:
			ordinals = append(ordinals, int(scanned.ranking.keys[position].ordinal))
		case o.Descending:
			ordinals = append(ordinals, scanned.count-1-position)
		default:
			ordinals = append(ordinals, position)
		}
	}
	return ordinals
}

// sortRange puts the keys that belong between start and end into their sorted positions. It is a quicksort that skips the other
// parts, so it takes linear time. Sorting a million values completely would take a second.
func (o Order) sortRange(keys []sortKey, start, end int) {
	if len(keys) < 2 || end <= 0 || start >= len(keys) {
		return
	}
	pivot := o.partition(keys, o.choosePivot(keys, max(start, 0)))
	o.sortRange(keys[:pivot], start, end)
	o.sortRange(keys[pivot+1:], start-pivot-1, end-pivot-1)
}

// pivotSample is the number of keys from which a pivot is estimated.
const pivotSample = 128

// choosePivot returns the index of a key that probably belongs near a position, a little towards the middle. The position then
// ends up in the smaller part, which halves the comparisons that a random pivot would need.
func (o Order) choosePivot(keys []sortKey, position int) int {
	if len(keys) < 8*pivotSample {
		return rand.IntN(len(keys))
	}
	sample := make([]int, pivotSample)
	for i := range sample {
		sample[i] = rand.IntN(len(keys))
	}
	slices.SortFunc(sample, func(a, b int) int { return o.compare(keys[a], keys[b]) })

	const margin = pivotSample / 16
	rank := position * pivotSample / len(keys)
	if rank < pivotSample/2 {
		return sample[rank+margin]
	}
	return sample[rank-margin]
}

// partition moves the chosen key to its sorted position, with the smaller keys before it, and returns that position.
func (o Order) partition(keys []sortKey, chosen int) int {
	last := len(keys) - 1
	keys[chosen], keys[last] = keys[last], keys[chosen]
	smaller := 0
	for i := range keys[:last] {
		if o.compare(keys[i], keys[last]) < 0 {
			keys[i], keys[smaller] = keys[smaller], keys[i]
			smaller++
		}
	}
	keys[smaller], keys[last] = keys[last], keys[smaller]
	return smaller
}
