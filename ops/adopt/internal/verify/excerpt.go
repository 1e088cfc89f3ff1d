package verify

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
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
func lookupOriginal(ctx context.Context, s *load.Source, postfix proxy.Postfix, table string, keys []string) ([]load.Answer, error) {
	if s.RebuildAs != "" {
		return lookupRebuilt(ctx, s, postfix, keys)
	}
	if s.Rules == nil || s.Rules.Len() <= maxUnsplitRules {
		return load.Postfix(ctx, postfix, table, keys)
	}
	dir, err := os.MkdirTemp("", "postraft-adopt-")
	if err != nil {
		return nil, fmt.Errorf("create a directory for excerpts of %s: %w", table, err)
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "excerpt")

	answers := make([]load.Answer, len(keys))
	confirmed := make([]bool, len(keys))
	for _, e := range planExcerpts(s, keys, answers) {
		if err := os.WriteFile(file, s.Rules.Excerpt(e.lines), 0o600); err != nil {
			return nil, fmt.Errorf("write an excerpt of %s: %w", table, err)
		}
		got, err := load.Postfix(ctx, postfix, s.Type+":"+file, keysAt(keys, e.keys))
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
	got, err := load.Postfix(ctx, postfix, table, keysAt(keys, remaining))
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
func planExcerpts(s *load.Source, keys []string, expected []load.Answer) []excerpt {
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
	for line, samples := range s.Rules.Samples() {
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
			m, err := s.Rules.Match([]byte(key), 0)
			if err != nil {
				continue // The whole table answers this key.
			}
			expected[i] = load.Answer{Found: m.Found, Value: string(m.Value)}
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

// lookupRebuilt looks up keys in a temporary database that Postfix builds from the source text.
func lookupRebuilt(ctx context.Context, s *load.Source, postfix proxy.Postfix, keys []string) ([]load.Answer, error) {
	dir, err := os.MkdirTemp("", "postraft-adopt-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	text, err := os.ReadFile(s.File)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "table")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return nil, err
	}

	table := s.RebuildAs + ":" + path
	if _, said, err := postfix(ctx, s.Builder(), nil, table); err != nil {
		return nil, fmt.Errorf("build a temporary database from %s: %w", s.File, proxy.CommandError(s.Builder(), said, err))
	}
	return load.Postfix(ctx, postfix, table, keys)
}
