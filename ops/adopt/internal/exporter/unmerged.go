package exporter

// A revert writes each raft table into its original file, such as /etc/postfix/virtual. That file may have unmerged lines, which the raft
// table has never received: somebody has added them while the agent was down, or has forgotten postmap(1), for example.
//
// Invariant: a revert removes no unmerged line. The line gets the effect that it would have had with plain Postfix, unless that could undo a
// newer change of the raft table. In these examples, the text has the line "info@ bob". The merge base is the value that the raft table has
// last received from the file, and the database is virtual.db:
//
//	merge base   database   raft table   the line
//	unknown      bob        eve          becomes a comment, because nobody knows which value is newer
//	ann          bob        eve          becomes a comment, because the raft table wins a conflict
//	ann          bob        ann          takes effect
//	-            bob        -            takes effect
//	ann          ann        ann          stays in the text, but the database keeps ann until somebody runs postmap

import (
	"slices"

	"postraft/ops/adopt/adoptedfile"
)

// unmergedLines has the values of the unmerged lines of one file, by key. The zero value has none.
type unmergedLines struct {
	active   map[string][]byte // The text and the database get these.
	textOnly map[string][]byte // The text keeps these, but the database does not get them.
	disabled map[string][]byte // These become comments.
}

// A lineFate says what becomes of an unmerged line.
type lineFate int

const (
	becomesComment lineFate = iota
	takesEffect
	waitsForPostmap
)

// classifyLines finds the unmerged lines of a text, and sorts them by their fates.
func classifyLines(versions fileVersions) unmergedLines {
	lines := unmergedLines{active: map[string][]byte{}, textOnly: map[string][]byte{}, disabled: map[string][]byte{}}
	keys := versions.unmergedKeys(versions.text)
	if len(keys) == 0 {
		return lines
	}
	merge := adoptedfile.Decide(versions.mergeInput)
	for _, key := range keys {
		value := []byte(versions.valueIn(versions.text, key).text)
		switch fateOfLine(versions, merge, key) {
		case takesEffect:
			lines.active[key] = value
		case waitsForPostmap:
			lines.textOnly[key] = value
		case becomesComment:
			lines.disabled[key] = value
		}
	}
	return lines
}

// fateOfLine decides about the unmerged line with a key. merge is the result of a three-way merge of the text into the raft table.
func fateOfLine(versions fileVersions, merge adoptedfile.Decision, key string) lineFate {
	if versions.base == nil {
		return becomesComment // Without a merge base, nobody knows which value is newer.
	}
	if _, isSkipped := slices.BinarySearch(merge.Skipped, key); isSkipped {
		return becomesComment // The text seems to be another file, such as the default of a package.
	}

	// The merge refuses a conflict. It also refuses an old edit, because mail has been delivered without it ever since.
	values := versions.valuesOf(key)
	isAcceptedByMerge := versions.valueIn(merge.Entries, key).matches(values.text)
	if values.hasTableChanged() && !isAcceptedByMerge {
		return becomesComment
	}

	hasPostmapRun := values.database.matches(values.text)
	addsKey := !values.table.exists // Even an old line can overwrite nothing then.
	if hasPostmapRun && (isAcceptedByMerge || addsKey) {
		return takesEffect
	}
	if !versions.database.isSeparate {
		return becomesComment // Postfix reads the text itself, so only a comment has no effect.
	}
	return waitsForPostmap
}
