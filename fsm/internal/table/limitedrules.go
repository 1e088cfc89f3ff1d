package table

// A regular expression can backtrack for a very long time, so a lookup in a pattern table fails once it exceeds a work limit. This file
// remembers the rules at which that has happened, so that the status can tell the operator which line to rewrite.

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// maxLimitedRules bounds the rules that are remembered for one table, since each becomes a warning and a metric.
const maxLimitedRules = 16

// A LimitedRule is a rule of a pattern table at which lookups on this node have exceeded the work limit. It is not part of
// the replicated state, and is forgotten when the table changes.
type LimitedRule struct {
	Table   string
	Line    int
	Lookups uint64 // how many have failed
	Last    time.Time
}

// limitedRules records the rules of one version of a table that have exceeded the work limit.
type limitedRules struct {
	mu     sync.Mutex
	byLine map[int]LimitedRule // guarded by mu; Table is not set
}

func (l *limitedRules) record(line int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	rule, known := l.byLine[line]
	if !known && len(l.byLine) >= maxLimitedRules {
		return
	}
	if l.byLine == nil {
		l.byLine = map[int]LimitedRule{}
	}
	l.byLine[line] = LimitedRule{Line: line, Lookups: rule.Lookups + 1, Last: time.Now()}
}

// LimitedRules returns the rules of a table with the given name that have exceeded the work limit, sorted by line.
func LimitedRules(name string, t *Table) []LimitedRule {
	if t.compiled == nil {
		return nil
	}
	l := &t.compiled.limited
	l.mu.Lock()
	defer l.mu.Unlock()
	var rules []LimitedRule
	for _, line := range slices.Sorted(maps.Keys(l.byLine)) {
		rule := l.byLine[line]
		rule.Table = name
		rules = append(rules, rule)
	}
	return rules
}
