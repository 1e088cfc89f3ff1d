package adopt

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"postraft/dict"
	"postraft/proxy"
)

// Postfix tries the rules of a pattern table one by one, and a comparison has several keys for each rule. Looking all of them
// up in the whole table would take quadratic time. So in a large table, Postfix looks up the keys of a rule in an excerpt that
// holds that rule, its neighbours, and the rules that postraft finds for their keys.
//
// These keys are still looked up in the whole table: a sample, all that were not derived from a rule, and all for which the
// excerpt contradicts postraft. A difference that is reported is therefore always one of the real table.
const (
	maxUnsplitRules = 1000 // a table up to this size is always used whole
	wholeTableKeys  = 500  // size of the sample

	// With these numbers of rules, the lookups in an excerpt take about as long as starting postmap(1).
	regexExcerptRules = 100
	cidrExcerptRules  = 1000
)

// An excerpt is a part of a pattern table with the keys to look up in it.
type excerpt struct {
	lines []int
	keys  []int // indexes into the keys of the comparison
}

// lookupOriginal looks up keys in the Postfix table from which the source was read.
func (s *Source) lookupOriginal(ctx context.Context, postfix proxy.Postfix, table string, keys []string) ([]Answer, error) {
	if s.rebuildAs != "" {
		return s.lookupRebuilt(ctx, postfix, keys)
	}
	if s.rules == nil || s.rules.Len() <= maxUnsplitRules {
		return lookupPostfix(ctx, postfix, table, keys)
	}
	dir, err := os.MkdirTemp("", "postraft-adopt-")
	if err != nil {
		return nil, fmt.Errorf("create a directory for excerpts of %s: %w", table, err)
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "excerpt")

	answers := make([]Answer, len(keys))
	confirmed := make([]bool, len(keys))
	for _, e := range s.planExcerpts(keys, answers) {
		if err := os.WriteFile(file, s.rules.Excerpt(e.lines), 0o600); err != nil {
			return nil, fmt.Errorf("write an excerpt of %s: %w", table, err)
		}
		got, err := lookupPostfix(ctx, postfix, s.Type+":"+file, keysAt(keys, e.keys))
		if err != nil {
			return nil, fmt.Errorf("in an excerpt of %s: %w", table, err)
		}
		for n, i := range e.keys {
			confirmed[i] = got[n] == answers[i]
		}
	}

	var remaining []int
	for i := range keys {
		if !confirmed[i] {
			remaining = append(remaining, i)
		}
	}
	got, err := lookupPostfix(ctx, postfix, table, keysAt(keys, remaining))
	if err != nil {
		return nil, err
	}
	for n, i := range remaining {
		answers[i] = got[n]
	}
	return answers, nil
}

// planExcerpts distributes the keys that were derived from rules among excerpts, apart from a sample. It stores postraft's
// answer for each of these keys in expected.
func (s *Source) planExcerpts(keys []string, expected []Answer) []excerpt {
	unplanned := make(map[string]int, len(keys))
	stride := len(keys)/wholeTableKeys + 1
	for i, key := range keys {
		if i%stride != 0 {
			unplanned[key] = i
		}
	}
	size := regexExcerptRules
	if s.Type == dict.TypeCIDR {
		size = cidrExcerptRules
	}

	var excerpts []excerpt
	rules := 0
	for line, samples := range s.rules.Samples() {
		if rules%size == 0 {
			excerpts = append(excerpts, excerpt{})
		}
		rules++
		e := &excerpts[len(excerpts)-1]
		e.lines = append(e.lines, line)
		for _, key := range samples {
			i, ok := unplanned[key]
			if !ok {
				continue
			}
			delete(unplanned, key)
			m, err := s.rules.Match([]byte(key), 0)
			if err != nil {
				continue // The whole table answers this key.
			}
			expected[i] = Answer{Found: m.Found, Value: string(m.Value)}
			e.keys = append(e.keys, i)
			e.lines = append(e.lines, m.Line)
		}
	}
	return slices.DeleteFunc(excerpts, func(e excerpt) bool { return len(e.keys) == 0 })
}

func keysAt(keys []string, indexes []int) []string {
	chosen := make([]string, len(indexes))
	for n, i := range indexes {
		chosen[n] = keys[i]
	}
	return chosen
}
