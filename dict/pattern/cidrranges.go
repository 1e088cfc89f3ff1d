package pattern

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"net/netip"
	"slices"

	"postraft/dict/pattern/internal/memsize"
)

// An address is an IP address as a number of 128 bits. An IPv4 address occupies the highest 32.
type address struct {
	high uint64
	low  uint64
}

func newAddress(a netip.Addr) address {
	if a.Is4() {
		b := a.As4()
		return address{high: uint64(binary.BigEndian.Uint32(b[:])) << 32}
	}
	b := a.As16()
	return address{high: binary.BigEndian.Uint64(b[:8]), low: binary.BigEndian.Uint64(b[8:])}
}

func (a address) compare(b address) int {
	if a.high != b.high {
		return cmp.Compare(a.high, b.high)
	}
	return cmp.Compare(a.low, b.low)
}

// addressAfter returns the first address after a network. ok is false if the network extends to the last address.
func addressAfter(network netip.Prefix) (after address, ok bool) {
	first := newAddress(network.Addr())
	last := address{
		high: first.high | math.MaxUint64>>network.Bits(),
		low:  first.low | math.MaxUint64>>max(network.Bits()-64, 0),
	}
	low, carry := bits.Add64(last.low, 1, 0)
	high, carry := bits.Add64(last.high, 0, carry)
	return address{high: high, low: low}, carry == 0
}

// addressRanges divide the addresses of one family into ranges that have the same first matching rule. Order, negations
// and IF blocks are resolved when the ranges are built, so a lookup is one binary search whatever the table contains.
type addressRanges struct {
	starts []address // ascending; the first is zero
	rules  []int32   // by range: the entry that matches, or noEntry
}

func (r *addressRanges) find(a address) int32 {
	i, exact := slices.BinarySearchFunc(r.starts, a, address.compare)
	if !exact {
		i--
	}
	return r.rules[i]
}

func (r *addressRanges) bytes() int64 {
	return memsize.Slice(r.starts) + memsize.Slice(r.rules)
}

// A boundary is an address from which on the condition of an entry becomes false (+1) or true (-1).
type boundary struct {
	at    address
	entry int32
	delta int32
}

// newAddressRanges sweeps over the addresses of one family in ascending order. An entry whose condition is false excludes
// itself and, if it is an IF, its block. The answer at each boundary is the first rule that nothing excludes.
func newAddressRanges(entries []entry, conditions []cidrCondition, is4 bool) addressRanges {
	excluded := newExclusions(entries)
	boundaries := make([]boundary, 0, 2*len(entries))
	for i := int32(0); int(i) < len(entries); {
		c := conditions[i]
		if c.network.Addr().Is4() != is4 {
			excluded.add(i, entries[i].end, 1) // Even a negated pattern never matches the other family.
			i = entries[i].end
			continue
		}
		enter := int32(1)
		if !c.negated {
			excluded.add(i, entries[i].end, 1)
			enter = -1
		}
		boundaries = append(boundaries, boundary{at: newAddress(c.network.Addr()), entry: i, delta: enter})
		if after, ok := addressAfter(c.network); ok {
			boundaries = append(boundaries, boundary{at: after, entry: i, delta: -enter})
		}
		i++
	}
	slices.SortFunc(boundaries, func(a, b boundary) int { return a.at.compare(b.at) })

	var starts []address
	var rules []int32
	for at := (address{}); ; at = boundaries[0].at {
		for len(boundaries) > 0 && boundaries[0].at == at {
			b := boundaries[0]
			excluded.add(b.entry, entries[b.entry].end, b.delta)
			boundaries = boundaries[1:]
		}
		rule := excluded.firstRule()
		if len(rules) == 0 || rule != rules[len(rules)-1] {
			starts = append(starts, at)
			rules = append(rules, rule)
		}
		if len(boundaries) == 0 {
			return addressRanges{starts: slices.Clone(starts), rules: slices.Clone(rules)}
		}
	}
}

// exclusions is a segment tree that counts the excluded intervals of entries. Node 1 is the root, the children of node n are
// 2n and 2n+1, and entry i is node leaves+i.
type exclusions struct {
	entries []entry
	leaves  int32
	count   []int32 // by node: the intervals that cover it but not its parent
	first   []int32 // by node: its first rule that neither it nor a node below excludes, or allExcluded
}

const allExcluded = math.MaxInt32

func newExclusions(entries []entry) *exclusions {
	leaves := int32(1) << bits.Len(uint(len(entries)))
	x := &exclusions{
		entries: entries,
		leaves:  leaves,
		count:   make([]int32, 2*leaves),
		first:   make([]int32, 2*leaves),
	}
	for node := 2*leaves - 1; node > 0; node-- {
		x.update(node)
	}
	return x
}

// add excludes the entries in [from, to) if delta is 1, and reverts such an exclusion if delta is -1.
func (x *exclusions) add(from, to, delta int32) {
	for left, right := x.leaves+from, x.leaves+to; left < right; left, right = (left+1)/2, right/2 {
		if left%2 == 1 {
			x.addToNode(left, delta)
		}
		if right%2 == 1 {
			x.addToNode(right-1, delta)
		}
	}
}

func (x *exclusions) addToNode(node, delta int32) {
	x.count[node] += delta
	for node > 0 && x.update(node) {
		node /= 2
	}
}

// update recomputes the first rule of a node, and reports whether it has changed.
func (x *exclusions) update(node int32) bool {
	first := int32(allExcluded)
	index := node - x.leaves
	switch {
	case x.count[node] > 0:
	case index < 0:
		first = min(x.first[2*node], x.first[2*node+1])
	case int(index) < len(x.entries) && !x.entries[index].isIf:
		first = index
	}
	changed := first != x.first[node]
	x.first[node] = first
	return changed
}

// firstRule returns the first rule that is not excluded, or noEntry.
func (x *exclusions) firstRule() int32 {
	if x.first[1] == allExcluded {
		return noEntry
	}
	return x.first[1]
}
