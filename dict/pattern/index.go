package pattern

import (
	"postraft/dict/pattern/internal/bitset"
	"postraft/dict/pattern/internal/literal"
	"postraft/dict/pattern/internal/memsize"
	"postraft/dict/pattern/internal/regex"
)

// An index selects the entries of a regexp or pcre table that can match a key. It works in three stages:
//
//  1. The literals in the key tell which conditions it meets.
//  2. Each rule has one trigger, the rarest condition that it needs. Those rules whose trigger is met become candidates,
//     together with the IFs around them. Rules without a trigger are always candidates.
//  3. The caller tries the candidates in order, and runs a pattern only if all of its conditions are met.
//
// The search through the whole key is skipped if the beginning of the key has ruled out every expression that needs it.
type index struct {
	entries    []entry
	conditions int // number of conditions

	prefixes    *literal.Trie
	contained   *literal.Automaton
	byPrefix    multimap // from a prefix to the conditions that it meets
	byContained multimap // from a contained literal to the conditions that it meets

	alwaysSearch bool
	searchAfter  bitset.Set // conditions on the prefix that make the search necessary

	triggered multimap   // from a condition to the rules that it triggers
	always    bitset.Set // entries that are candidates for every key
}

// A selection is what an index has found out about one key.
type selection struct {
	candidates bitset.Set // entries
	met        bitset.Set // conditions

	metList  []int32 // the members of met
	literals []int32
	seen     bitset.Set
}

func (x *index) newSelection() selection {
	return selection{
		candidates: bitset.New(len(x.entries)),
		met:        bitset.New(x.conditions),
		seen:       bitset.New(x.contained.Len()),
	}
}

func (s *selection) meetsAll(conditions []int32) bool {
	for _, c := range conditions {
		if !s.met.Has(c) {
			return false
		}
	}
	return true
}

// wordsPerStep is the part of a bit set that can be initialized and read in the time of one step.
const wordsPerStep = 4

// selectCandidates fills s for a key. It charges its work to the budget of matcher, and fails if that is exceeded.
func (x *index) selectCandidates(s *selection, key []byte, matcher *regex.Matcher) error {
	if err := matcher.Spend((len(s.candidates) + len(s.met) + len(s.seen)) / wordsPerStep); err != nil {
		return err
	}
	if err := x.findConditions(s, key, matcher); err != nil {
		return err
	}
	copy(s.candidates, x.always)
	for _, c := range s.metList {
		rules := x.triggered.get(c)
		if err := matcher.Spend(len(rules)); err != nil {
			return err
		}
		for _, rule := range rules {
			x.addWithParents(s.candidates, rule)
		}
	}
	return nil
}

func (x *index) findConditions(s *selection, key []byte, matcher *regex.Matcher) error {
	clear(s.met)
	s.metList = s.metList[:0]
	s.literals = x.prefixes.AppendPrefixes(s.literals[:0], key)
	if err := s.meet(&x.byPrefix, matcher); err != nil {
		return err
	}

	search := x.alwaysSearch
	for _, c := range s.metList {
		search = search || x.searchAfter.Has(c)
	}
	if !search {
		return nil
	}
	if err := matcher.Spend(len(key)); err != nil {
		return err
	}
	s.literals = x.contained.AppendContained(s.literals[:0], key, s.seen)
	return s.meet(&x.byContained, matcher)
}

// meet records the conditions that s.literals meet.
func (s *selection) meet(byLiteral *multimap, matcher *regex.Matcher) error {
	for _, found := range s.literals {
		conditions := byLiteral.get(found)
		if err := matcher.Spend(len(conditions)); err != nil {
			return err
		}
		for _, c := range conditions {
			if !s.met.Has(c) {
				s.met.Add(c)
				s.metList = append(s.metList, c)
			}
		}
	}
	return nil
}

// addWithParents adds an entry and the IFs around it to a set.
func (x *index) addWithParents(set bitset.Set, entry int32) {
	for entry != noEntry && !set.Has(entry) {
		set.Add(entry)
		entry = x.entries[entry].parent
	}
}

func (x *index) bytes() int64 {
	return memsize.Of[index]() + x.prefixes.Bytes() + x.contained.Bytes() +
		x.byPrefix.bytes() + x.byContained.bytes() + x.triggered.bytes() +
		memsize.Slice(x.searchAfter) + memsize.Slice(x.always)
}
