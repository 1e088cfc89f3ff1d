package threeway

// This file presents every type of table as items by key, so that the rule in restore.go serves them all:
//
//	hash           its entries
//	cidr           one item for each network, whether the table has it as an item or as a line of its text
//	regexp, pcre   a single item under RulesKey, because their rules depend on each other

import (
	"bytes"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/internal/changeset"
)

// RulesKey is the key whose value stands for all rules of a regexp or pcre table.
const RulesKey = ""

// A Version is one version of a table. The zero value stands for no table.
type Version struct {
	table *fsm.Table
	text  *packed.Table // only for a cidr table: the result of the first rule in its text, by network
}

// Item returns the item of a key.
func (v Version) Item(key []byte) dict.Item {
	switch {
	case v.table == nil:
		return dict.Item{}
	case v.table.Type == dict.TypeHash, v.table.Type == dict.TypeCIDR:
		return v.withText(key, v.table.Item(key))
	case string(key) == RulesKey && v.table.Len() > 0:
		return dict.PlainItem([]byte(v.table.Digest().String()))
	default:
		return dict.Item{}
	}
}

// Keys yields the keys that have an item, some of them twice. A key is valid only until the next iteration.
func (v Version) Keys() iter.Seq[[]byte] {
	switch {
	case v.table == nil:
		return slices.Values([][]byte{})
	case v.table.Type == dict.TypeHash:
		return keysOf(fsm.DiffItems(nil, v.table))
	case v.table.Type == dict.TypeCIDR:
		return ChangedNetworks(Version{}, v)
	default:
		return slices.Values([][]byte{[]byte(RulesKey)})
	}
}

// withText completes an item as a cidr table stores it with the rule that the text has for its network.
func (v Version) withText(key []byte, stored dict.Item) dict.Item {
	if v.text == nil || stored.Permanent.Rank > 0 {
		return stored
	}
	result, _ := v.text.Get(key)
	return stored.WithPermanent(result)
}

// ChangedNetworks yields the networks that two versions of a cidr table store differently, like Version.Keys.
func ChangedNetworks(a, b Version) iter.Seq[[]byte] {
	return keysOf(fsm.Diff(a.text, b.text), fsm.DiffMetadata(a.table, b.table))
}

func keysOf(lists ...iter.Seq[fsm.Change]) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, changes := range lists {
			for change := range changes {
				if !yield(change.Key) {
					return
				}
			}
		}
	}
}

// A Reader reads the versions and the changes of a table. It parses each text of a cidr table only once.
type Reader struct {
	memory *budget.Reservation
	texts  map[packed.Digest]*packed.Table
}

// NewReader returns a Reader that charges what it builds to memory, which may be nil.
func NewReader(memory *budget.Reservation) *Reader {
	return &Reader{memory: memory, texts: map[packed.Digest]*packed.Table{}}
}

// Version returns the Version of a table, which may be nil. It fails only if that takes too much memory.
func (r *Reader) Version(table *fsm.Table) (Version, error) {
	if table == nil || table.Type != dict.TypeCIDR {
		return Version{table: table}, nil
	}
	digest := table.Digest()
	if r.texts[digest] == nil {
		text, err := changeset.Pack(r.memory, firstRules(table))
		if err != nil {
			return Version{}, err
		}
		r.texts[digest] = text
	}
	return Version{table: table, text: r.texts[digest]}, nil
}

// firstRules yields each network of the text of a cidr table with its first result, sorted by key.
func firstRules(table *fsm.Table) iter.Seq2[[]byte, []byte] {
	type rule struct {
		network []byte
		result  string
	}
	var rules []rule
	for parsed := range pattern.NetworkRules(pattern.Text(table.After(nil))) {
		rules = append(rules, rule{network: pattern.AppendNetwork(nil, parsed.Network), result: parsed.Result})
	}
	slices.SortStableFunc(rules, func(a, b rule) int { return bytes.Compare(a.network, b.network) })
	rules = slices.CompactFunc(rules, func(a, b rule) bool { return bytes.Equal(a.network, b.network) })

	return func(yield func(network, result []byte) bool) {
		for _, first := range rules {
			if !yield(first.network, []byte(first.result)) {
				return
			}
		}
	}
}
