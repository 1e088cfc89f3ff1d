package exporter

// This file does for the types cidr, regexp and pcre what unmerged.go does for fixed keys. The first matching rule wins there, so a rule
// that stays must keep its place, which package filemerge finds. The other unmerged lines become comments at the end:
//
//	base             file               raft table           result
//	10.1.0.0/16 OK   10.2.0.0/16 OK     10.1.0.0/16 REJECT   10.2.0.0/16 OK
//	                 10.1.0.0/16 HOLD                        10.1.0.0/16 REJECT
//	                                                         # not merged: 10.1.0.0/16 HOLD
//
// In this file, a *packed.Table has one entry for each line of a text.

import (
	"cmp"
	"fmt"
	"strings"

	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/tables/threeway"
)

// withAddedRules returns the lines of a raft table, and the unmerged rules of a file whose patterns it lacks. It returns only the former if
// the place of a rule is in doubt.
func withAddedRules(file fileVersions, inTable *packed.Table) *packed.Table {
	base := cmp.Or(file.base, new(packed.Table))
	if file.version.Digest() == base.Digest() {
		return inTable
	}

	// The file's edits of the table's own rules are taken back, so that only its additions remain.
	tableRules := filemerge.KeysOf(file.tableType, inTable)
	fileRules := filemerge.KeysOf(file.tableType, file.version)
	var contradicted []string
	for difference := range fsm.Diff(tableRules, fileRules) {
		if difference.Old != nil {
			contradicted = append(contradicted, string(difference.Key))
		}
	}
	additions := threeway.WithRulesFrom(file.tableType, pattern.Text(file.version.All()), pattern.Text(base.All()), contradicted)
	merged := filemerge.Merge(filemerge.Input{TableType: file.tableType, Base: base, Version: linesOfText(additions), Table: inTable}).Entries

	// A file that has lost an IF would make the rules below it match other keys.
	if len(filemerge.Compare(file.tableType, inTable, merged).Deleted) > 0 {
		return inTable
	}
	// A stub in place of the file must not cost the comments, which only the table still has.
	return linesOfText([]byte(withComments(string(pattern.Text(merged.All())), string(pattern.Text(inTable.All())))))
}

// withoutNoteComments returns the lines of a file without the comments that stand for notes. If a rule in the raft table has the note
// "ticket 42", every revert writes the line "# ticket 42". A second revert must not keep that line, or the file would get it twice.
func withoutNoteComments(lines *packed.Table, raftTable *fsm.Table) *packed.Table {
	noteComments := map[string]bool{}
	for _, item := range raftTable.AnnotatedItems() {
		if item.Permanent.Note != "" {
			noteComments["# "+item.Permanent.Note] = true
		}
	}
	return withoutOwnLines(lines, raftTable, func(line string) bool { return noteComments[line] })
}

// withoutOwnLines removes those lines of a text that meet a condition, and that a raft table lacks. lines may be nil.
func withoutOwnLines(lines *packed.Table, raftTable *fsm.Table, condition func(line string) bool) *packed.Table {
	if lines == nil {
		return nil
	}
	inTable := newLineSet(raftTable.Permanent())
	var text []byte
	for _, line := range lines.All() {
		if !condition(string(line)) || inTable.contains(string(line)) {
			text = fmt.Appendf(text, "%s\n", line)
		}
	}
	return linesOfText(text)
}

func isBlankOrComment(line string) bool {
	trimmed := strings.TrimSpace(line)
	return trimmed == "" || trimmed[0] == '#'
}

// withDisabledRules appends the unmerged lines of a file that the wanted lines lack, as comments. It tells the operator if there are any.
func withDisabledRules(t *plan.Table, file fileVersions, wanted *packed.Table) *packed.Table {
	if file.text == nil {
		return wanted
	}
	inBase := newLineSet(cmp.Or(file.base, new(packed.Table)))
	present := newLineSet(wanted)
	text := pattern.Text(wanted.All())
	for _, rawLine := range file.text.All() {
		line := string(rawLine)
		if strings.TrimSpace(line) == "" || inBase.contains(line) || present.contains(line) || present.contains(disabledPrefix+line) {
			continue
		}
		if !isBlankOrComment(line) {
			// The note does not quote the line, because it may contain a password.
			t.AddAdvice(fmt.Sprintf("some lines differ from the raft table, which may never have received them, so they become comments "+
				"at the end of the file, behind %q", disabledPrefix))
			line = disabledPrefix + line
		}
		text = append(text, line+"\n"...)
	}
	return linesOfText(text)
}

// A lineSet is a set of lines that ignores the spacing of their words.
type lineSet map[string]bool

func newLineSet(text *packed.Table) lineSet {
	set := lineSet{}
	for _, line := range text.All() {
		set[withSingleSpaces(string(line))] = true
	}
	return set
}

func (s lineSet) contains(line string) bool {
	return s[withSingleSpaces(line)]
}

func withSingleSpaces(line string) string {
	return strings.Join(strings.Fields(line), " ")
}
