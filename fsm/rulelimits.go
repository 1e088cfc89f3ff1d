package fsm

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

func (l *limitedRules) list(table string) []LimitedRule {
	l.mu.Lock()
	defer l.mu.Unlock()
	var rules []LimitedRule
	for _, line := range slices.Sorted(maps.Keys(l.byLine)) {
		rule := l.byLine[line]
		rule.Table = table
		rules = append(rules, rule)
	}
	return rules
}

// LimitedRules returns the rules of the current tables that have exceeded the work limit, sorted by table and line.
func (s *State) LimitedRules() []LimitedRule {
	var rules []LimitedRule
	for _, name := range slices.Sorted(maps.Keys(s.tables)) {
		if c := s.tables[name].compiled; c != nil {
			rules = append(rules, c.limited.list(name)...)
		}
	}
	return rules
}
