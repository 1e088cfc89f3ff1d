package fsm

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/packed"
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

// matchNetwork looks up an address in the networks that precede the text. The Line of the match is 0.
func (t *Table) matchNetwork(key []byte) pattern.Match {
	address, ok := pattern.ParseAddress(key)
	if !ok {
		return pattern.Match{}
	}
	var best rankedRule
	var buffer [64]byte
	for length, count := range t.meta.networks.lengths(address) {
		if count == 0 {
			continue
		}
		network := pattern.AppendNetwork(buffer[:0], netip.PrefixFrom(address, length).Masked())
		encoded, found := t.meta.items.Get(network)
		if !found {
			continue
		}
		item := decodeStored(encoded)
		for _, layer := range []dict.Layer{item.Permanent, item.Temporary} {
			rule := rankedRule{network: network, layer: layer}
			if layer.Rank > 0 && compareRules(rule, best) < 0 {
				best = rankedRule{network: bytes.Clone(network), layer: layer}
			}
		}
	}
	if best.network == nil {
		return pattern.Match{}
	}
	return pattern.Match{Found: true, Value: best.layer.Value, Rule: string(best.line())}
}

// A rankedRule is one layer of a network that precedes the text.
type rankedRule struct {
	network []byte
	layer   dict.Layer
	item    dict.Item // this layer alone; only set by rankedRules
}

func (r rankedRule) line() []byte {
	return pattern.NetworkLine(r.network, r.layer.Value)
}

// compareRules orders rules as lookups try them. Concurrent writes can have the same rank.
func compareRules(a, b rankedRule) int {
	return cmp.Or(cmp.Compare(b.layer.Rank, a.layer.Rank), bytes.Compare(a.network, b.network))
}

// rankedRules returns the rules that precede the text, in order.
func (t *Table) rankedRules(withTemporary bool) []rankedRule {
	var rules []rankedRule
	for network, encoded := range t.meta.items.All() {
		item := decodeStored(encoded)
		if item.Permanent.Rank > 0 {
			rules = append(rules, rankedRule{network: network, layer: item.Permanent, item: item.WithoutTemporary()})
		}
		if item.Temporary.Rank > 0 && withTemporary {
			rules = append(rules, rankedRule{network: network, layer: item.Temporary, item: item.WithPermanent(nil)})
		}
	}
	slices.SortStableFunc(rules, compareRules)
	return rules
}

// linesWith returns the lines of the text, preceded by some rules.
func (t *Table) linesWith(rules []rankedRule) *packed.Table {
	if len(rules) == 0 {
		return t.Table
	}
	var text []byte
	for _, rule := range rules {
		text = append(text, rule.line()...)
		text = append(text, '\n')
	}
	// Postfix skips indented lines at the start of a text. After a rule, they would continue it.
	isAtStart := true
	for _, line := range t.After(nil) {
		content := bytes.TrimLeft(line, dict.Blanks)
		switch {
		case !isAtStart || len(content) == 0 || content[0] == '#':
		case dict.IsBlank(line[0]):
			text = append(text, '#')
		default:
			isAtStart = false
		}
		text = append(text, line...)
		text = append(text, '\n')
	}
	lines, _ := packed.Build(pattern.Entries(text)) // It cannot fail, because the line numbers ascend.
	return lines
}

// Listing returns the table in the form in which it is listed, searched and copied: its entries alone give the same answers as t.
// That is t itself, unless it is a cidr table with single networks. These then become the first lines, and the key of each item is
// a line number. The result must not be edited. t may be nil.
func (t *Table) Listing() *Table {
	if !t.HasMetadata() || t.meta.networks == nil {
		return t
	}
	rules := t.rankedRules(true)
	listing := newTable(t.linesWith(rules), t.Type, t.Version, t.Settings)

	items := (&packed.Table{}).Edit()
	deadlines := (&packed.Table{}).Edit()
	for i, rule := range rules {
		key := pattern.LineKey(i + 1)
		items.Put(key, rule.item.EncodeMetadata())
		if rule.item.IsTemporary() {
			deadlines.Put(deadlineKey(key, rule.item.Expires), nil)
		}
	}
	for line, note := range t.notesOfText() {
		noted := dict.Item{Permanent: dict.Layer{Note: note}}
		items.Put(pattern.LineKey(len(rules)+line), noted.EncodeMetadata())
	}
	listing.meta = &metadata{items: items.Table(), deadlines: deadlines.Table()}
	return listing
}

// notesOfText returns the notes on rules in the text of a cidr table, by line.
func (t *Table) notesOfText() map[int]string {
	byNetwork := map[netip.Prefix]string{}
	for key, item := range t.AnnotatedItems() {
		if item.Permanent.Rank == 0 && item.Permanent.Note != "" {
			network, _ := networkOfKey(key)
			byNetwork[network] = item.Permanent.Note
		}
	}
	if len(byNetwork) == 0 {
		return nil
	}
	byLine := map[int]string{}
	for rule := range pattern.NetworkRules(pattern.Text(t.After(nil))) {
		if note, found := byNetwork[rule.Network]; found {
			byLine[rule.Line] = note
		}
	}
	return byLine
}

// ContentDigest returns a digest of what lookups see. Unlike Digest, it covers the single networks of a cidr table.
func (t *Table) ContentDigest() packed.Digest {
	digest := t.Digest()
	if t.networkRules() > 0 {
		networks := t.meta.items.Digest()
		digest.AddHash(networks[:])
	}
	return digest
}
