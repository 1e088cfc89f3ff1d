package pattern

import (
	"fmt"
	"sync"

	"postraft/dict"
	"postraft/dict/pattern/internal/memsize"
	"postraft/dict/pattern/internal/regex"
)

// An expression is one pattern of a regexp or pcre table.
type expression struct {
	re         *regex.Regex
	conditions []int32 // re matches only keys that meet all of these; see conditionList
	negated    bool    // !/pattern/: the expression is true if re does not match
}

func (e *expression) bytes() int64 { return e.re.Bytes() + memsize.Slice(e.conditions) }

// An exprRule is a rule or an IF of a regexp or pcre table.
type exprRule struct {
	first  expression
	second *expression // the second pattern of /pattern1/!/pattern2/ in a regexp table, or nil
	result template
}

// An exprTable is a compiled regexp or pcre table.
type exprTable struct {
	entries      []entry
	rules        []exprRule // by entry
	index        *index
	highestGroup int        // highest number of a group in any result
	lookups      *sync.Pool // of *lookup; a pointer, because the runtime keeps a pool alive for some time
}

// A lookup is the working memory for one key.
type lookup struct {
	matcher   regex.Matcher
	selection selection
	groups    []int
}

func newExprTable(entries []entry, rules []exprRule, index *index) *exprTable {
	t := &exprTable{
		entries: entries,
		rules:   rules,
		index:   index,
		lookups: &sync.Pool{},
	}
	for i := range rules {
		t.highestGroup = max(t.highestGroup, rules[i].result.highestGroup)
	}
	return t
}

func (t *exprTable) bytes() int64 {
	size := memsize.Of[exprTable]() + memsize.Slice(t.rules) + t.index.bytes()
	for i := range t.rules {
		rule := &t.rules[i]
		size += rule.first.bytes() + rule.result.bytes()
		if rule.second != nil {
			size += memsize.Of[expression]() + rule.second.bytes()
		}
	}
	return size
}

func (t *exprTable) match(key []byte, flags dict.Flags, budget int) (int32, []byte, error) {
	l, ok := t.lookups.Get().(*lookup)
	if !ok {
		l = &lookup{selection: t.index.newSelection(), groups: make([]int, 2*(t.highestGroup+1))}
	}
	defer t.lookups.Put(l)
	l.matcher.Reset(key, budget)
	defer l.matcher.Release()

	if err := t.index.selectCandidates(&l.selection, key, &l.matcher); err != nil {
		return noEntry, nil, ErrOverBudget // The index alone cannot reach maxSteps.
	}
	index, err := t.firstMatch(l, flags&dict.NoRegSub != 0)
	if index == noEntry {
		return noEntry, nil, nil
	}
	line := int(t.entries[index].line)
	if err != nil && budget < maxSteps && l.matcher.OverBudget() {
		return noEntry, nil, ErrOverBudget
	}
	if err != nil {
		return noEntry, nil, &LimitError{Line: line}
	}
	value, err := t.rules[index].result.expand(key, l.groups)
	if err != nil {
		return noEntry, nil, fmt.Errorf("rule of line %d: %w", line, err)
	}
	return index, value, nil
}

// firstMatch tries the candidates in order. It returns the rule that matches, the entry that has failed, or noEntry. With
// noRegSub, rules with $number in their result are ignored.
func (t *exprTable) firstMatch(l *lookup, noRegSub bool) (int32, error) {
	candidates := l.selection.candidates
	for i := candidates.Next(0); i != noEntry; {
		matches, err := l.matchRule(&t.rules[i], noRegSub)
		switch {
		case err != nil:
			return i, err
		case !matches:
			i = candidates.Next(t.entries[i].end)
		case t.entries[i].isIf:
			i = candidates.Next(i + 1)
		default:
			return i, nil
		}
	}
	return noEntry, nil
}

// matchRule reports whether a rule or an IF matches. It leaves the groups that the result needs in l.groups.
func (l *lookup) matchRule(rule *exprRule, noRegSub bool) (bool, error) {
	var groups []int
	if rule.result.highestGroup > 0 {
		if noRegSub {
			return false, l.matcher.Spend(1)
		}
		groups = l.groups[:2*(rule.result.highestGroup+1)]
	}
	matches, err := l.evaluate(&rule.first, groups)
	if err != nil || !matches || rule.second == nil {
		return matches, err
	}
	return l.evaluate(rule.second, nil)
}

// stepsPerExpression is the cost of fetching an expression, which in a large table is rarely in the processor's cache.
const stepsPerExpression = 4

func (l *lookup) evaluate(e *expression, groups []int) (bool, error) {
	if err := l.matcher.Spend(stepsPerExpression + len(e.conditions)); err != nil {
		return false, err
	}
	if !l.selection.meetsAll(e.conditions) {
		return e.negated, nil
	}
	found, err := l.matcher.Match(e.re, groups)
	if err != nil {
		return false, err
	}
	return found != e.negated, nil
}
