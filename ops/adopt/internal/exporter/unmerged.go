package exporter

// A revert writes each raft table into its original file, such as /etc/postfix/virtual. That file may have unmerged lines, which the raft
// table has never received: somebody has added them while the agent was down, or has forgotten postmap(1), for example.
//
// Invariant: a revert removes no unmerged line. The line gets the effect that it would have had with plain Postfix, unless that could undo a
// newer change of the raft table. In these examples, the text has the line "info@ bob". The merge base is the value that the raft table has
// last received from the file, and the database is virtual.db:
//
//	    merge base   database   raft table   outcome
//	1   unknown      bob        eve          commentedOut, because nobody knows which value is newer
//	2   ann          bob        eve          commentedOut, because the raft table wins a conflict
//	3   ann          bob        ann          effective
//	4   -            bob        -            effective
//	5   ann          ann        ann          awaitingPostmap: the text keeps bob, and the database keeps ann

import (
	"slices"

	"postraft/ops/adopt/adoptedfile"
)

// A lineOutcome says what a revert does with an unmerged line.
type lineOutcome int

const (
	commentedOut    lineOutcome = iota // The line becomes a comment.
	effective                          // The text and the database get the line.
	awaitingPostmap                    // The text keeps the line, but the database does not get it.
)

// unmergedLines has the unmerged lines of one file, grouped by outcome. Each map has their values by key. The zero value has no lines.
type unmergedLines struct {
	commentedOut    map[string][]byte
	effective       map[string][]byte
	awaitingPostmap map[string][]byte
}

// classifyLines finds the unmerged lines of a text, and groups them by outcome.
func classifyLines(versions fileVersions) unmergedLines {
	lines := unmergedLines{
		commentedOut:    map[string][]byte{},
		effective:       map[string][]byte{},
		awaitingPostmap: map[string][]byte{},
	}
	keys := versions.unmergedKeys(versions.text)
	if len(keys) == 0 {
		return lines
	}
	merge := adoptedfile.Decide(versions.mergeInput) // a three-way merge of the text into the raft table, in memory only
	for _, key := range keys {
		value := []byte(versions.valueIn(versions.text, key).text)
		switch outcomeOfLine(versions, merge, key) {
		case commentedOut:
			lines.commentedOut[key] = value
		case effective:
			lines.effective[key] = value
		case awaitingPostmap:
			lines.awaitingPostmap[key] = value
		}
	}
	return lines
}

// outcomeOfLine decides about the unmerged line with a key. The row numbers refer to the examples above.
func outcomeOfLine(versions fileVersions, merge adoptedfile.Decision, key string) lineOutcome {
	if versions.base == nil {
		return commentedOut // row 1
	}
	if isFromForeignFile(merge, key) {
		return commentedOut
	}

	values := versions.valuesOf(key)
	mergedValue := versions.valueIn(merge.Entries, key)
	winsMerge := mergedValue.matches(values.text)
	if values.hasTableChanged() && !winsMerge {
		return commentedOut // row 2
	}

	// A line also loses the merge if the agent has seen it before and has left it out, because mail has been delivered without it since.
	// If the raft table lacks the key, even such a line overwrites nothing.
	isSafe := winsMerge || !values.table.exists
	hasPostmapRun := values.database.matches(values.text)
	if hasPostmapRun && isSafe {
		return effective // rows 3 and 4
	}
	if !versions.database.isSeparateFromText {
		return commentedOut // With texthash, Postfix reads the text itself, so only a comment has no effect.
	}
	return awaitingPostmap // row 5
}

// isFromForeignFile reports whether the merge has skipped a key because the text seems to be another file altogether, such as the default
// that a package upgrade has installed.
func isFromForeignFile(merge adoptedfile.Decision, key string) bool {
	_, isSkipped := slices.BinarySearch(merge.Skipped, key) // Skipped is sorted.
	return isSkipped
}
