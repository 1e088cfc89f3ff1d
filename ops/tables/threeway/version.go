package threeway

import (
	"iter"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// This file lets the undo of a restore read every type of table in the same way: by key. Each key has a dict.Item, which consists of a
// permanent value and an optional temporary one, such as a ban. The permanent value depends on the type of the table:
//
//	type           key                               permanent value
//	hash           the key of an entry               the value of the entry
//	cidr           a network, such as 10.0.0.0/8     the result of its rule, such as REJECT
//	regexp, pcre   only RulesKey                     a digest of all rules, because they depend on each other
//
// A cidr table stores its rules in two places. An imported rule is a line in the text of the table. A put rule comes from "postraft put",
// and is stored beside the text, with its network as the key. If a network has both, the put rule wins.

// RulesKey is the key whose value stands for all rules of a regexp or pcre table.
const RulesKey = ""

// A Version is a table at one point in time. Reader.Version builds it. The zero value stands for a table that does not exist.
type Version struct {
	table *fsm.Table

	// importedRules maps each network in the text of a cidr table to the result of its first rule. It is nil for other types.
	importedRules *packed.Table
}

func (v Version) isCIDR() bool {
	return v.table != nil && v.table.Type == dict.TypeCIDR
}

// hasPutRule reports whether the permanent value of a network comes from a put. Only put rules have a rank, which gives their order.
func hasPutRule(network dict.Item) bool {
	return network.Permanent.Rank > 0
}

// Item returns the values of a key, or the zero item if the key is absent.
func (v Version) Item(key []byte) dict.Item {
	if v.table == nil {
		return dict.Item{}
	}
	switch v.table.Type {
	case dict.TypeHash:
		return v.table.Item(key)
	case dict.TypeCIDR:
		return v.withImportedRule(key, v.table.Item(key))
	}
	hasRules := v.table.Len() > 0
	if string(key) == RulesKey && hasRules {
		return dict.PlainItem([]byte(v.table.Digest().String()))
	}
	return dict.Item{}
}

// withImportedRule returns the item of a network with the imported rule as its permanent value. It returns the item unchanged if the
// network has a permanent put rule, or if the table is not a cidr table.
func (v Version) withImportedRule(network []byte, item dict.Item) dict.Item {
	if !v.isCIDR() || hasPutRule(item) {
		return item
	}
	result, _ := v.importedRules.Get(network)
	return item.WithPermanent(result)
}

// Keys yields the keys of the table. A key may be yielded twice, and is valid only until the next iteration.
func (v Version) Keys() iter.Seq[[]byte] {
	if v.table == nil {
		return slices.Values([][]byte{})
	}
	// Compared with no table, every key is a change.
	switch v.table.Type {
	case dict.TypeHash:
		return keysOf(fsm.DiffItems(nil, v.table))
	case dict.TypeCIDR:
		return ChangedNetworks(Version{}, v)
	default:
		return slices.Values([][]byte{[]byte(RulesKey)})
	}
}

// ChangedNetworks yields the networks that differ between two versions of a cidr table. A network may be yielded twice, and is valid
// only until the next iteration.
func ChangedNetworks(a, b Version) iter.Seq[[]byte] {
	changedImportedRules := fsm.Diff(a.importedRules, b.importedRules)
	changedPutRulesAndNotes := fsm.DiffMetadata(a.table, b.table) // The metadata is all that a table stores beside its text.
	return keysOf(changedImportedRules, changedPutRulesAndNotes)
}

// keysOf yields the key of each change, one list after another.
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
