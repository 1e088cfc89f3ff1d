package table

import (
	"bytes"
	"cmp"
	"net/netip"

	"postraft/dict"
	"postraft/dict/pattern"
)

// The entries of a cidr table are the lines of its imported text. A network that is put on its own is an item in the metadata
// instead, and is tried before that text. So a ban costs one small log entry and one record in the history, and no node has to
// compile the text again, however long it is.

// A networkIndex counts the networks that precede the text, so that a lookup tries only the prefix lengths in use. Its methods
// accept nil, which stands for a table of another type.
type networkIndex struct {
	ipv4  [32 + 1]int32 // by prefix length
	ipv6  [128 + 1]int32
	rules int // counts both layers of an item

	topRank uint64 // no rule has a higher one; it does not fall when rules are removed
}

// networkOfKey returns the network of an item. ok is false unless the key has the canonical spelling.
func networkOfKey(key []byte) (network netip.Prefix, ok bool) {
	network, err := pattern.ParseNetwork(string(key))
	return network, err == nil && bytes.Equal(key, pattern.AppendNetwork(nil, network))
}

func (n *networkIndex) clone() *networkIndex {
	if n == nil {
		return &networkIndex{}
	}
	return new(*n)
}

// lengths returns the counts for the family of an address.
func (n *networkIndex) lengths(address netip.Addr) []int32 {
	if address.Is4() {
		return n.ipv4[:]
	}
	return n.ipv6[:]
}

// count adds an item to the index, or removes it if sign is -1.
func (n *networkIndex) count(key []byte, item dict.Item, sign int) {
	if n == nil {
		return
	}
	network, _ := networkOfKey(key)
	for _, layer := range []dict.Layer{item.Permanent, item.Temporary} {
		if layer.Rank > 0 {
			n.lengths(network.Addr())[network.Bits()] += int32(sign)
			n.rules += sign
			n.topRank = max(n.topRank, layer.Rank)
		}
	}
}

// TopRank returns a rank that no network of a cidr table exceeds. It may differ between nodes.
func (t *Table) TopRank() uint64 {
	if t.networkRules() == 0 {
		return 0
	}
	return t.meta.networks.topRank
}

// networkRules returns how many rules precede the text of a cidr table. It is 0 for other tables.
func (t *Table) networkRules() int {
	if t.meta == nil || t.meta.networks == nil {
		return 0
	}
	return t.meta.networks.rules
}

// maxNetworkLen is enough bytes for the spelling of any network.
const maxNetworkLen = 64

// A networkMatch is a rule that precedes the text, and matches an address.
type networkMatch struct {
	network netip.Prefix
	rank    uint64
	value   []byte
}

func (m networkMatch) line() string {
	return string(pattern.NetworkLine(pattern.AppendNetwork(nil, m.network), m.value))
}

// precedes is compareRules for matches. Every match precedes the zero value.
func (m networkMatch) precedes(other networkMatch) bool {
	if m.rank != other.rank {
		return m.rank > other.rank
	}
	var own, others [maxNetworkLen]byte
	return bytes.Compare(pattern.AppendNetwork(own[:0], m.network), pattern.AppendNetwork(others[:0], other.network)) < 0
}

// findNetwork looks up an address in the networks that precede the text.
func (t *Table) findNetwork(query dict.Query) (best networkMatch, found bool) {
	if t.networkRules() == 0 {
		return networkMatch{}, false
	}
	address, isAddress := pattern.ParseAddress(query.Key)
	if !isAddress {
		return networkMatch{}, false
	}
	var buffer [maxNetworkLen]byte
	for length, count := range t.meta.networks.lengths(address) {
		if count == 0 {
			continue
		}
		network := netip.PrefixFrom(address, length).Masked()
		key := pattern.AppendNetwork(buffer[:0], network)
		encoded, exists := t.meta.items.Get(key)
		if !exists {
			continue
		}
		item := viewVerifiedItem(encoded).WithoutOverdueBan(key, query.Clock)
		for _, layer := range []dict.LayerView{item.Permanent, item.Temporary} {
			match := networkMatch{network: network, rank: layer.Rank, value: layer.Value}
			if layer.Rank > 0 && match.precedes(best) {
				best = match
			}
		}
	}
	return best, best.rank > 0
}

// A rankedRule is one layer of a network that precedes the text.
type rankedRule struct {
	network []byte
	layer   dict.Layer
	item    dict.Item // this layer alone
}

func (r rankedRule) line() []byte {
	return pattern.NetworkLine(r.network, r.layer.Value)
}

// compareRules orders rules as lookups try them. Concurrent writes can have the same rank.
func compareRules(a, b rankedRule) int {
	return cmp.Or(cmp.Compare(b.layer.Rank, a.layer.Rank), bytes.Compare(a.network, b.network))
}
