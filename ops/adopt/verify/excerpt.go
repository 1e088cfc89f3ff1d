package verify

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/proxy/postcmd"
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
	lines    []int
	keys     []string
	expected []load.Answer // postraft's answer for each key
}

// lookupOriginal looks up distinct keys in the Postfix table from which the source was read.
func lookupOriginal(ctx context.Context, s *load.Source, postfix postcmd.Postfix, table string, keys []string) ([]load.Answer, error) {
	if s.RebuildAs != "" {
		return lookupRebuilt(ctx, s, postfix, keys)
	}
	if s.Rules == nil || s.Rules.Len() <= maxUnsplitRules {
		return load.AskPostmap(ctx, postfix, table, keys)
	}

	answerOf, err := confirmInExcerpts(ctx, s, postfix, table, keys)
	if err != nil {
		return nil, err
	}
	var unconfirmed []string
	for _, key := range keys {
		if _, isConfirmed := answerOf[key]; !isConfirmed {
			unconfirmed = append(unconfirmed, key)
		}
	}
	fromWholeTable, err := load.AskPostmap(ctx, postfix, table, unconfirmed)
	if err != nil {
		return nil, err
	}
	for i, key := range unconfirmed {
		answerOf[key] = fromWholeTable[i]
	}

	answers := make([]load.Answer, len(keys))
	for i, key := range keys {
		answers[i] = answerOf[key]
	}
	return answers, nil
}

// confirmInExcerpts returns the answers on which Postfix, reading an excerpt, agrees with postraft.
func confirmInExcerpts(
	ctx context.Context, s *load.Source, postfix postcmd.Postfix, table string, keys []string,
) (map[string]load.Answer, error) {
	dir, err := os.MkdirTemp("", "postraft-adopt-")
	if err != nil {
		return nil, fmt.Errorf("create a directory for excerpts of %s: %w", table, err)
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "excerpt")

	confirmed := make(map[string]load.Answer, len(keys))
	for _, e := range planExcerpts(s, keys) {
		if err := os.WriteFile(file, s.Rules.Excerpt(e.lines), 0o600); err != nil {
			return nil, fmt.Errorf("write an excerpt of %s: %w", table, err)
		}
		answers, err := load.AskPostmap(ctx, postfix, s.Type+":"+file, e.keys)
		if err != nil {
			return nil, fmt.Errorf("in an excerpt of %s: %w", table, err)
		}
		for i, key := range e.keys {
			if answers[i] == e.expected[i] {
				confirmed[key] = answers[i]
			}
		}
	}
	return confirmed, nil
}

// planExcerpts divides the rules into excerpts, and gives each key that was derived from a rule to the excerpt with that rule. The keys of
// the sample are left out.
func planExcerpts(s *load.Source, keys []string) []excerpt {
	rulesPerExcerpt := regexExcerptRules
	if s.Type == dict.TypeCIDR {
		rulesPerExcerpt = cidrExcerptRules
	}
	needsExcerpt := withoutSample(keys)

	var excerpts []excerpt
	rules := 0
	for line, derivedKeys := range s.Rules.Samples() {
		if rules%rulesPerExcerpt == 0 {
			excerpts = append(excerpts, excerpt{})
		}
		rules++
		e := &excerpts[len(excerpts)-1]
		e.lines = append(e.lines, line)
		for _, key := range derivedKeys {
			if needsExcerpt[key] {
				delete(needsExcerpt, key)
				e.addKey(s, key)
			}
		}
	}
	return slices.DeleteFunc(excerpts, func(e excerpt) bool { return len(e.keys) == 0 })
}

// addKey adds a key, and the rule that postraft finds for it. A key for which postraft fails is left to the whole table.
func (e *excerpt) addKey(s *load.Source, key string) {
	match, err := s.Rules.Match([]byte(key), 0)
	if err != nil {
		return
	}
	e.keys = append(e.keys, key)
	e.expected = append(e.expected, load.Answer{Found: match.Found, Value: string(match.Value)})
	e.lines = append(e.lines, match.Line)
}

// withoutSample returns the set of all keys except for an evenly spread sample of at most wholeTableKeys.
func withoutSample(keys []string) map[string]bool {
	others := make(map[string]bool, len(keys))
	stride := len(keys)/wholeTableKeys + 1
	for i, key := range keys {
		if i%stride != 0 {
			others[key] = true
		}
	}
	return others
}

// lookupRebuilt looks up keys in a temporary database that Postfix builds from the source text.
func lookupRebuilt(ctx context.Context, s *load.Source, postfix postcmd.Postfix, keys []string) ([]load.Answer, error) {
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
	if _, stderr, err := postfix(ctx, s.Builder(), nil, table); err != nil {
		return nil, fmt.Errorf("build a temporary database from %s: %w", s.File, postcmd.CommandError(s.Builder(), stderr, err))
	}
	return load.AskPostmap(ctx, postfix, table, keys)
}
