package postcmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// This file is the one client of "postmap -q". That command has three pitfalls: it exits 1 both when it fails and when it finds nothing, a
// key on its command line can be taken for an option, and its output does not quote tabs or line breaks.

// A Query is a lookup of some keys in one of Postfix's tables.
type Query struct {
	Table string   // type:name
	Keys  []string // without line breaks or NUL

	// KeepCase looks the keys up as they are, instead of folding them to lower case.
	KeepCase bool
}

// A QueryResult is what postmap(1) has answered.
type QueryResult struct {
	Values   map[string]string // of the keys that were found
	Warnings string            // its standard error, for example about lines of the table that it ignores
}

// Query runs postmap(1) once. A key that is not found is no error. An error may quote keys.
func (postfix Postfix) Query(ctx context.Context, query Query) (QueryResult, error) {
	var input strings.Builder
	positions := make(map[string]int, len(query.Keys))
	for _, key := range query.Keys {
		if strings.ContainsAny(key, "\n\x00") {
			return QueryResult{}, errors.New("postmap cannot look up a key with a line break or NUL")
		}
		if _, isRepeated := positions[key]; !isRepeated {
			positions[key] = len(positions)
			input.WriteString(key + "\n")
		}
	}

	option := "-q"
	if query.KeepCase {
		option = "-fq"
	}
	stdout, stderr, err := postfix(ctx, "postmap", strings.NewReader(input.String()), option, "-", "--", query.Table)
	if ctx.Err() != nil {
		return QueryResult{}, fmt.Errorf("postmap: %w", context.Cause(ctx))
	}
	if err != nil && (len(stdout) > 0 || !foundNothing(stderr, err)) {
		return QueryResult{}, CommandError("postmap", stderr, err)
	}
	values, err := parseQueryOutput(string(stdout), positions)
	if err != nil {
		return QueryResult{}, err
	}
	return QueryResult{Values: values, Warnings: stderr}, nil
}

// Lookup is Query for one key.
func (postfix Postfix) Lookup(ctx context.Context, table, key string) (value string, found bool, err error) {
	result, err := postfix.Query(ctx, Query{Table: table, Keys: []string{key}})
	value, found = result.Values[key]
	return value, found, err
}

// parseQueryOutput parses the lines "KEY<tab>VALUE", given the position of each key in the input. postmap answers in that order. So a line
// that does not begin with a later key continues the previous value, which can have line breaks if it comes from a server.
func parseQueryOutput(output string, positions map[string]int) (map[string]string, error) {
	values := map[string]string{}
	previousKey := ""
	nextPosition := 0
	for line := range strings.Lines(output) {
		line = strings.TrimSuffix(line, "\n")
		key, value, hasKey := cutKey(line, positions, nextPosition)
		switch {
		case hasKey:
			values[key] = value
			previousKey = key
			nextPosition = positions[key] + 1
		case len(values) > 0:
			values[previousKey] += "\n" + line
		default:
			return nil, fmt.Errorf("postmap has printed an unexpected line: %q", line)
		}
	}
	return values, nil
}

// cutKey splits a line after a key whose position is at least minPosition. It tries each tab, because a key may contain tabs.
func cutKey(line string, positions map[string]int, minPosition int) (key, value string, ok bool) {
	for i := range len(line) {
		if line[i] != '\t' {
			continue
		}
		if position, isKey := positions[line[:i]]; isKey && position >= minPosition {
			return line[:i], line[i+1:], true
		}
	}
	return "", "", false
}
