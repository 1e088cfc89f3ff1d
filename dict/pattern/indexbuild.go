package pattern

import (
	"math"

	"postraft/dict/pattern/internal/bitset"
	"postraft/dict/pattern/internal/literal"
	"postraft/dict/pattern/internal/memsize"
)

// noCondition stands in place of the index of a condition.
const noCondition = -1

// A guard holds conditions without which an entry cannot match. They may come from the IFs around it.
type guard struct {
	prefix  int32 // a condition on the prefix, or noCondition
	trigger int32 // the cheapest condition, or noCondition
	cost    int   // of trigger
}

func newIndex(entries []entry, rules []exprRule, conditions *conditionList) *index {
	x := &index{
		entries:     entries,
		conditions:  len(conditions.all),
		prefixes:    literal.NewTrie(conditions.prefixes.texts),
		contained:   literal.NewAutomaton(conditions.contained.texts),
		byPrefix:    conditionsByLiteral(conditions, &conditions.prefixes),
		byContained: conditionsByLiteral(conditions, &conditions.contained),
		searchAfter: bitset.New(len(conditions.all)),
		always:      bitset.New(len(entries)),
	}
	b := indexBuilder{index: x, conditions: conditions.all, costs: conditions.costs()}
	guards := make([]guard, len(entries))
	var triggers []pair
	for i := range int32(len(entries)) {
		g := guard{prefix: noCondition, trigger: noCondition, cost: math.MaxInt}
		if parent := entries[i].parent; parent != noEntry {
			g = guards[parent]
		}
		g = b.addExpression(g, &rules[i].first, int(entries[i].end-i))
		if rules[i].second != nil {
			g = b.addExpression(g, rules[i].second, 1)
		}
		guards[i] = g

		switch {
		case entries[i].isIf: // An IF matters only if a rule in its block is a candidate.
		case g.trigger == noCondition:
			x.addWithParents(x.always, i)
		default:
			triggers = append(triggers, pair{key: g.trigger, value: i})
		}
	}
	x.triggered = newMultimap(len(conditions.all), triggers)
	return x
}

type indexBuilder struct {
	index      *index
	conditions []condition
	costs      []int // by condition
}

// addExpression notes when e needs the search for contained literals. g guards the evaluation of e. The result guards what
// depends on e being true, which is a number of entries given by dependents.
func (b *indexBuilder) addExpression(g guard, e *expression, dependents int) guard {
	stricter := g
	needsSearch := false
	for _, c := range e.conditions {
		if b.conditions[c].isPrefix {
			stricter.prefix = c
		} else {
			needsSearch = true
		}
		if cost := b.costs[c] * dependents; cost < stricter.cost {
			stricter.trigger = c
			stricter.cost = cost
		}
	}
	if needsSearch && stricter.prefix == noCondition {
		b.index.alwaysSearch = true
	} else if needsSearch {
		b.index.searchAfter.Add(stricter.prefix)
	}
	if e.negated {
		return g // A negated expression is true for keys that lack its literals.
	}
	return stricter
}

func conditionsByLiteral(conditions *conditionList, literals *literalList) multimap {
	var pairs []pair
	for i, c := range conditions.all {
		if conditions.literalsOf(c) != literals {
			continue
		}
		for _, key := range c.literals {
			pairs = append(pairs, pair{key: key, value: int32(i)})
		}
	}
	return newMultimap(len(literals.texts), pairs)
}

// A multimap maps small integers to lists, which it stores in one array.
type multimap struct {
	starts []int32 // the list of key k is values[starts[k]:starts[k+1]]
	values []int32
}

type pair struct {
	key   int32
	value int32
}

// newMultimap returns the multimap of pairs whose keys are below keys.
func newMultimap(keys int, pairs []pair) multimap {
	m := multimap{starts: make([]int32, keys+1), values: make([]int32, len(pairs))}
	for _, p := range pairs {
		m.starts[p.key]++
	}
	for key := range keys {
		m.starts[key+1] += m.starts[key]
	}

	// Each element of starts now marks the end of its list, and moves to the start as the list is filled.
	for _, p := range pairs {
		m.starts[p.key]--
		m.values[m.starts[p.key]] = p.value
	}
	return m
}

func (m *multimap) get(key int32) []int32 { return m.values[m.starts[key]:m.starts[key+1]] }

func (m *multimap) bytes() int64 { return memsize.Slice(m.starts) + memsize.Slice(m.values) }
