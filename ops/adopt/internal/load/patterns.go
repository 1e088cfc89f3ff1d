package load

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/proxy/postcmd"
)

// The rules of a cidr, regexp or pcre table are compiled by postraft's own engine. Postfix skips a rule that it cannot compile, so a
// table answers alike only if both skip the same rules.

// loadPatterns reads a pattern table. Postfix and postraft both skip bad lines with a warning. If they do not skip the
// same lines, the table cannot be imported.
func loadPatterns(ctx context.Context, postfix postcmd.Postfix, name dict.Name) (*Source, error) {
	text, err := os.ReadFile(name.Map)
	if err != nil {
		return nil, err
	}
	rules, warnings, err := pattern.CompileLenient(name.Type, text)
	if errors.Is(err, dict.ErrUnsupported) {
		return nil, fmt.Errorf("%s, %w: Postfix accepts it, but postraft does not; see Pattern tables under MANAGING TABLES in postraft(1)",
			name.Map, err)
	}
	if err == nil {
		err = pattern.CheckEntries(nil, name.Type, pattern.Entries(text))
	}
	if err != nil {
		return nil, err
	}
	// Any lookup makes Postfix read the rules.
	lookup, err := postfix.Query(ctx, postcmd.Query{Table: name.String(), Keys: []string{"postraft"}})
	if err != nil {
		return nil, err
	}
	var ours []int
	for _, w := range warnings {
		ours = append(ours, w.Line)
	}
	ours = slices.Compact(ours)
	if theirs := warnedLines(lookup.Warnings); !slices.Equal(theirs, ours) {
		return nil, fmt.Errorf("this Postfix ignores the lines %v of %s, and postraft %v: see Pattern tables under MANAGING TABLES in postraft(1)",
			theirs, name.Map, ours)
	}
	return &Source{
		Kind:     SourceText,
		File:     name.Map,
		Type:     name.Type,
		Entries:  rules.Len(),
		Bytes:    int64(len(text)),
		Warnings: warnings,
		All:      pattern.Entries(text),
		Text:     text,
		Rules:    rules,
	}, nil
}

var warnedLine = regexp.MustCompile(`(/main\.cf)?, line (\d+): `)

// warnedLines returns the numbers of the lines for which Postfix logged a warning.
func warnedLines(stderr string) (lines []int) {
	for _, m := range warnedLine.FindAllStringSubmatch(stderr, -1) {
		if n, _ := strconv.Atoi(m[2]); m[1] == "" { // postmap also warns of a parameter that main.cf sets twice
			lines = append(lines, n)
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}
