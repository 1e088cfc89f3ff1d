package importer

// This file lists the keys of a change for the operator.

import (
	"math"
	"strings"

	"postraft/ops/adopt/filemerge"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/mergeclient"
	"postraft/ops/api"
)

// maxAbridgedKeys limits a list of keys without --verbose.
const maxAbridgedKeys = 10

func maxKeysFor(options plan.Options) int {
	if options.Verbose {
		return math.MaxInt
	}
	return maxAbridgedKeys
}

// keyLines returns an indented line for each kind of change that has keys.
func (o *OriginalEdits) keyLines(changes api.KeyChanges) []string {
	var lines []string
	for _, line := range mergeclient.DescribeKeys(changes, o.maxKeys) {
		lines = append(lines, "    "+line)
	}
	return lines
}

// keysInParentheses returns the keys as an insertion for a sentence, or "" if there are none.
func (o *OriginalEdits) keysInParentheses(changes api.KeyChanges) string {
	if changes.IsEmpty() {
		return ""
	}
	return " (" + strings.Join(mergeclient.DescribeKeys(changes, o.maxKeys), "; ") + ")"
}

// withAllKeys converts changes that this process has computed. Unlike those of the agent, their lists need no limit.
func withAllKeys(changes filemerge.Changes) api.KeyChanges {
	return api.KeyChanges{
		Added:        changes.Added,
		Changed:      changes.Changed,
		Deleted:      changes.Deleted,
		AddedCount:   len(changes.Added),
		ChangedCount: len(changes.Changed),
		DeletedCount: len(changes.Deleted),
	}
}
