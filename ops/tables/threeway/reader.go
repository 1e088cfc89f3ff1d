package threeway

// This file prepares tables for lookups by key.
//
// Only a cidr table needs work: its text must be parsed and indexed by network. The versions of a table often share one text, because a
// put or a ban does not change it. So a Reader caches each index under the digest of the text.

import (
	"bytes"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// A Reader builds the Versions and the LaterChanges of a table. It is not safe for concurrent use.
type Reader struct {
	memory        *budget.Reservation
	rulesByDigest map[packed.Digest]*packed.Table // each maps the networks of one text to their results
}

// NewReader returns a Reader that charges what it builds to memory. Nil means no limit.
func NewReader(memory *budget.Reservation) *Reader {
	return &Reader{memory: memory, rulesByDigest: map[packed.Digest]*packed.Table{}}
}

// Version prepares a table, which may be nil. It fails only if the index of a cidr table needs too much memory.
func (r *Reader) Version(table *fsm.Table) (Version, error) {
	if table == nil || table.Type != dict.TypeCIDR {
		return Version{table: table}, nil
	}
	digest := table.Digest()
	if r.rulesByDigest[digest] == nil {
		rules, err := changeset.Pack(r.memory, firstResultByNetwork(table))
		if err != nil {
			return Version{}, err
		}
		r.rulesByDigest[digest] = rules
	}
	return Version{table: table, importedRules: r.rulesByDigest[digest]}, nil
}

// firstResultByNetwork yields the networks in the text of a cidr table, sorted by key. If the text repeats a network, only the first
// result is yielded, because Postfix never reaches the others.
func firstResultByNetwork(table *fsm.Table) iter.Seq2[[]byte, []byte] {
	type rule struct {
		network []byte
		result  string
	}
	allLines := table.After(nil)
	var rules []rule
	for parsed := range pattern.NetworkRules(pattern.Text(allLines)) {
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
