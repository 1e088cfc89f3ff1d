package exporter

// A revert undoes a migration: it writes a raft table back into its original file. Somebody may have added lines to that file that never
// reached the raft table. Those lines are "unmerged", and a revert must not lose them.
//
// This file keeps them for the types cidr, regexp and pcre. The first matching rule wins there, so each line must keep its place. A
// three-way merge does that. Its base is the version of the file that the raft table has last received. A line that the merge leaves out
// becomes a comment at the end:
//
//	base             file               raft table           result
//	10.1.0.0/16 OK   10.2.0.0/16 OK     10.1.0.0/16 REJECT   10.2.0.0/16 OK
//	                 10.1.0.0/16 HOLD                        10.1.0.0/16 REJECT
//	                                                         # not merged: 10.1.0.0/16 HOLD
//
// In this file, a *packed.Table is always a text, with one entry for each line.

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

// withUnmergedRules returns the new text for the file of a table: raftText, which is the text of raftTable, plus the file's unmerged lines.
// If that differs from raftText, it tells the operator in a note on the planned table.
func (e *Export) withUnmergedRules(planned *plan.Table, raftTable *fsm.Table, raftText *packed.Table) *packed.Table {
	path := planned.Name.Map
	fileText, err := adoptedfile.ReadEntries(api.AdoptedFile{Path: path, Type: planned.Name.Type})
	if err != nil {
		return raftText // A file that is missing or unreadable has no lines to keep.
	}

	// The agent has saved the base at its last merge of the file.
	fileRecord := e.trackedOriginal(planned)
	input := fileRecord.MergeInput(e.savedMergeState(fileRecord), fileText)

	newText := keepUnmergedLines(input, linesOf(fileText), raftTable, raftText)
	if newText.Digest() != raftText.Digest() {
		// The note does not quote the lines, because they may contain passwords.
		planned.AddNote(fmt.Sprintf("its file keeps the lines that have never reached the raft table; "+
			"those that cannot be merged are at its end, behind %q", disabledPrefix))
	}
	return newText
}

// keepUnmergedLines returns raftText with each unmerged line of the file, either in its place or as a comment. input.Base is nil if the
// base is unknown. Nothing can be merged then, so all unmerged lines become comments.
func keepUnmergedLines(input adoptedfile.MergeInput, fileLines []string, raftTable *fsm.Table, raftText *packed.Table) *packed.Table {
	received := newLineSet(raftText, input.Base) // The raft table has these lines, or has had them.
	fileLines = withoutNoteComments(fileLines, raftTable, received)
	unmerged := selectUnmerged(fileLines, received)
	if len(unmerged) == 0 || input.Base == nil {
		return appendMissingAsComments(raftText, unmerged)
	}

	input.File = textOfLines(fileLines)
	input.Table = raftText
	input.TableType = raftTable.Type
	merge := adoptedfile.Decide(input) // the three-way merge
	return appendMissingAsComments(merge.Entries, unmerged)
}

// withoutNoteComments removes the comments that stand for notes. If a rule in the raft table has the note "ticket 42", every revert writes
// the line "# ticket 42". A second revert must not take that line for an unmerged one, or the file would get it twice.
func withoutNoteComments(lines []string, raftTable *fsm.Table, received lineSet) []string {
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
	return textOfLines(append(linesOf(text), comments...))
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

// linesOf returns the lines of a text, without their newlines.
func linesOf(text *packed.Table) []string {
	var lines []string
	for _, line := range text.All() {
		lines = append(lines, string(line))
	}
	return lines
}

// textOfLines is the inverse of linesOf.
func textOfLines(lines []string) *packed.Table {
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
