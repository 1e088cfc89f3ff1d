package exporter

// The first matching rule of a cidr, regexp or pcre table wins, so its unmerged lines cannot be kept key by key, as in unmerged.go. They are
// merged with the text of the raft table instead, which keeps their places. A rule that the merge leaves out becomes a comment at the end:
//
//	merge base       file               raft table           result
//	10.1.0.0/16 OK   10.2.0.0/16 OK     10.1.0.0/16 REJECT   10.2.0.0/16 OK
//	                 10.1.0.0/16 HOLD                        10.1.0.0/16 REJECT
//	                                                         # not merged: 10.1.0.0/16 HOLD

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// withUnmergedRules returns the lines that the file of a pattern table must get: the given entries, and its own unmerged lines. It adds a
// note about those to t, without their text, which may have passwords.
func (e *Export) withUnmergedRules(t *plan.Table, raftTable *fsm.Table, entries *packed.Table) *packed.Table {
	file, err := adoptedfile.ReadEntries(api.AdoptedFile{Path: t.Name.Map, Type: t.Name.Type})
	if err != nil {
		return entries // A file that is missing or unreadable has no lines to keep.
	}
	original := e.trackedOriginal(t)
	facts := original.Facts(e.savedMergeState(original), file)
	facts.Table = entries
	facts.TableType = raftTable.Type
	isReceived := setOfLines(entries, facts.Base)

	// An earlier revert may have written the notes of the raft table as comments. This one writes them again, so they must not be merged.
	isNote := commentsOfNotes(raftTable)
	inFile := slices.DeleteFunc(linesOf(file), func(line string) bool { return isNote[line] && !isReceived[strings.TrimSpace(line)] })
	facts.File = tableOfLines(inFile)

	unmerged := slices.DeleteFunc(slices.Clone(inFile), func(line string) bool {
		trimmed := strings.TrimSpace(line)
		return trimmed == "" || isReceived[trimmed] && !strings.HasPrefix(line, disabledPrefix)
	})
	merged := entries
	if len(unmerged) > 0 && facts.Base != nil {
		merged = adoptedfile.Decide(facts).Entries
	}
	merged = appendAsComments(merged, unmerged)
	if merged.Digest() != entries.Digest() {
		t.AddNote(fmt.Sprintf("its file keeps the lines that have never reached the raft table; those that cannot be merged are at its end, "+
			"behind %q", disabledPrefix))
	}
	return merged
}

// appendAsComments returns a text with those of the given lines at its end that it lacks, each as a comment.
func appendAsComments(text *packed.Table, lines []string) *packed.Table {
	isPresent := setOfLines(text)
	var comments []string
	for _, line := range lines {
		comment := line
		if !strings.HasPrefix(strings.TrimSpace(line), "#") {
			comment = disabledPrefix + line
		}
		if !isPresent[strings.TrimSpace(line)] && !isPresent[strings.TrimSpace(comment)] {
			comments = append(comments, comment)
		}
	}
	if len(comments) == 0 {
		return text
	}
	return tableOfLines(append(linesOf(text), comments...))
}

// commentsOfNotes returns the set of the lines with which a revert writes the notes of a table.
func commentsOfNotes(table *fsm.Table) map[string]bool {
	comments := map[string]bool{}
	for _, item := range table.AnnotatedItems() {
		if item.Permanent.Note != "" {
			comments["# "+item.Permanent.Note] = true
		}
	}
	return comments
}

// setOfLines returns the set of the trimmed lines of some texts. It skips a text that is nil.
func setOfLines(texts ...*packed.Table) map[string]bool {
	set := map[string]bool{}
	for _, text := range texts {
		if text == nil {
			continue
		}
		for _, line := range text.All() {
			set[strings.TrimSpace(string(line))] = true
		}
	}
	return set
}

// linesOf returns the lines of a pattern table, which has one entry for each.
func linesOf(text *packed.Table) []string {
	var lines []string
	for _, line := range text.All() {
		lines = append(lines, string(line))
	}
	return lines
}

// tableOfLines is the inverse of linesOf.
func tableOfLines(lines []string) *packed.Table {
	var text []byte
	for _, line := range lines {
		text = append(text, line+"\n"...)
	}
	editor := new(packed.Table).Edit()
	for key, line := range pattern.Entries(text) {
		editor.Put(key, line)
	}
	return editor.Table()
}
