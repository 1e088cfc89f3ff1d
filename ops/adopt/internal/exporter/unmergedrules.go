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
	"strings"

	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// withUnmergedRules returns the lines that the file of a pattern table must get: the given entries, and the file's own unmerged lines. If
// there are any, it adds a note to t. The note does not quote them, because they may contain passwords.
func (e *Export) withUnmergedRules(t *plan.Table, raftTable *fsm.Table, entries *packed.Table) *packed.Table {
	file, err := adoptedfile.ReadEntries(api.AdoptedFile{Path: t.Name.Map, Type: t.Name.Type})
	if err != nil {
		return entries // A file that is missing or unreadable has no lines to keep.
	}
	original := e.trackedOriginal(t) // what the agent has saved about the file
	mergeInput := original.MergeInput(e.savedMergeState(original), file)
	received := newLineSet(entries, mergeInput.Base) // The raft table has these lines, or has had them.
	fileLines := withoutGeneratedComments(linesOf(file), raftTable, received)
	unmerged := selectUnmerged(fileLines, received)

	merged := entries
	if len(unmerged) > 0 && mergeInput.Base != nil {
		mergeInput.File = tableOfLines(fileLines)
		mergeInput.Table = entries
		mergeInput.TableType = raftTable.Type
		merged = adoptedfile.Decide(mergeInput).Entries
	}
	merged = appendMissingAsComments(merged, unmerged)
	if merged.Digest() != entries.Digest() {
		t.AddNote(fmt.Sprintf("its file keeps the lines that have never reached the raft table; those that cannot be merged are at its end, "+
			"behind %q", disabledPrefix))
	}
	return merged
}

// withoutGeneratedComments removes the comments that an earlier revert has made of the raft table's notes. This revert writes the notes
// again, so merging those comments would duplicate them.
func withoutGeneratedComments(lines []string, raftTable *fsm.Table, received lineSet) []string {
	noteComments := map[string]bool{}
	for _, item := range raftTable.AnnotatedItems() {
		if item.Permanent.Note != "" {
			noteComments["# "+item.Permanent.Note] = true
		}
	}
	var kept []string
	for _, line := range lines {
		if received.contains(line) || !noteComments[line] {
			kept = append(kept, line)
		}
	}
	return kept
}

// selectUnmerged returns the lines that the raft table has never received.
func selectUnmerged(lines []string, received lineSet) []string {
	var unmerged []string
	for _, line := range lines {
		if strings.TrimSpace(line) == "" {
			continue
		}
		// A rule that an earlier revert has turned into a comment is still unmerged, even if the merge base has that comment by now.
		isDisabledRule := strings.HasPrefix(line, disabledPrefix)
		if isDisabledRule || !received.contains(line) {
			unmerged = append(unmerged, line)
		}
	}
	return unmerged
}

// appendMissingAsComments appends each of the lines to a text as a comment, unless the text already has the line or that comment.
func appendMissingAsComments(text *packed.Table, lines []string) *packed.Table {
	present := newLineSet(text)
	var comments []string
	for _, line := range lines {
		comment := line
		if !strings.HasPrefix(strings.TrimSpace(line), "#") {
			comment = disabledPrefix + line
		}
		if !present.contains(line) && !present.contains(comment) {
			comments = append(comments, comment)
		}
	}
	if len(comments) == 0 {
		return text
	}
	return tableOfLines(append(linesOf(text), comments...))
}

// A lineSet is a set of lines that ignores white space at their beginnings and ends.
type lineSet map[string]bool

// newLineSet returns the lines of some texts. It skips a text that is nil.
func newLineSet(texts ...*packed.Table) lineSet {
	set := lineSet{}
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

func (s lineSet) contains(line string) bool {
	return s[strings.TrimSpace(line)]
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
