package pattern

import (
	"encoding/binary"
	"slices"

	"postraft/dict/pattern/internal/regex"
)

// A condition demands that a key begins with, or contains, at least one of some literals.
type condition struct {
	isPrefix bool
	literals []int32 // indexes in conditionList.prefixes or conditionList.contained
	uses     int     // expressions that have the condition
}

// A conditionList collects the conditions of all expressions of a table. Equal conditions share one index, as do equal
// literals. Indexes are assigned in the order of the text, so the same text always gives the same index.
type conditionList struct {
	all       []condition
	byKey     map[string]int32
	prefixes  literalList
	contained literalList
}

type literalList struct {
	texts  []string
	byText map[string]int32
}

func (l *literalList) add(text string) int32 {
	index, ok := l.byText[text]
	if ok {
		return index
	}
	if l.byText == nil {
		l.byText = map[string]int32{}
	}
	index = int32(len(l.texts))
	l.texts = append(l.texts, text)
	l.byText[text] = index
	return index
}

// add returns the conditions of an expression with these literals.
func (l *conditionList) add(literals regex.Literals) []int32 {
	indexes := make([]int32, 0, len(literals.Required)+1)
	if literals.Prefixes != nil {
		indexes = append(indexes, l.addCondition(literals.Prefixes, true))
	}
	for _, texts := range literals.Required {
		indexes = append(indexes, l.addCondition(texts, false))
	}
	indexes = slices.Compact(indexes)
	for _, index := range indexes {
		l.all[index].uses++
	}
	return indexes
}

func (l *conditionList) addCondition(texts []string, isPrefix bool) int32 {
	c := condition{isPrefix: isPrefix}
	key := []byte{0}
	if isPrefix {
		key[0] = 1
	}
	for _, text := range texts {
		literal := l.literalsOf(c).add(text)
		c.literals = append(c.literals, literal)
		key = binary.AppendUvarint(key, uint64(literal))
	}
	index, ok := l.byKey[string(key)]
	if ok {
		return index
	}
	if l.byKey == nil {
		l.byKey = map[string]int32{}
	}
	index = int32(len(l.all))
	l.all = append(l.all, c)
	l.byKey[string(key)] = index
	return index
}

func (l *conditionList) literalsOf(c condition) *literalList {
	if c.isPrefix {
		return &l.prefixes
	}
	return &l.contained
}

// costs estimates for each condition how much work it would cause as the trigger of a rule. A literal that many rules use
// is probably common in keys, as "subject:" is, and so is a very short one.
func (l *conditionList) costs() []int {
	uses := map[*literalList][]int{
		&l.prefixes:  make([]int, len(l.prefixes.texts)),
		&l.contained: make([]int, len(l.contained.texts)),
	}
	for _, c := range l.all {
		counts := uses[l.literalsOf(c)]
		for _, literal := range c.literals {
			counts[literal] += c.uses
		}
	}
	costs := make([]int, len(l.all))
	for i, c := range l.all {
		list := l.literalsOf(c)
		for _, literal := range c.literals {
			costs[i] += uses[list][literal] * lengthPenalty(list.texts[literal])
		}
	}
	return costs
}

// lengthPenalty grows fourfold with each byte that a literal is shorter than four.
func lengthPenalty(text string) int {
	return 1 << (2 * max(0, 4-len(text)))
}
