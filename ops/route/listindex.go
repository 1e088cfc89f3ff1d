package route

// A site can list thousands of domains in relay_domains, or in a plain file. Parsing and searching that list for each of them would make
// an audit quadratic, so traces can share an index of it.

import (
	"slices"

	"postraft/dict/maincf"
	"postraft/ops/route/conf"
)

// A listID identifies a list as one daemon sees it.
type listID struct {
	service   *conf.Service
	parameter string
}

// A listIndex is a parsed list, with the positions of its patterns.
type listIndex struct {
	patterns []maincf.ListPattern
	names    map[string]int // the first position of each case-folded name
	others   []int          // the positions of tables and missing files
}

func newListIndex(patterns []maincf.ListPattern, fold func(string) string) *listIndex {
	index := &listIndex{patterns: patterns}
	const minIndexed = 16 // A shorter list is searched faster than it is indexed.
	if len(patterns) < minIndexed {
		return index
	}
	index.names = make(map[string]int, len(patterns))
	for position, pattern := range slices.Backward(patterns) {
		if pattern.IsFile() || pattern.IsTable() {
			index.others = append(index.others, position)
		} else {
			index.names[fold(pattern.Text)] = position
		}
	}
	return index
}

// candidates returns at least the patterns that can decide a query, in the order of the list.
func (x *listIndex) candidates(query listQuery) []maincf.ListPattern {
	if x.names == nil || query.addr.IsValid() {
		return x.patterns
	}
	positions := slices.Clone(x.others)
	for _, key := range query.keys {
		if position, isListed := x.names[key.text]; isListed {
			positions = append(positions, position)
		}
	}
	slices.Sort(positions)
	var candidates []maincf.ListPattern
	for _, position := range positions {
		candidates = append(candidates, x.patterns[position])
	}
	return candidates
}
