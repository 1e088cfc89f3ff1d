package exporter

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/postfix/dbfile"
)

// A table file is kept by hand for years, and has headings, disabled entries and an order of its own. So a revert does not
// regenerate it, but edits it as a careful operator would:
//
//   - A changed entry gets its new value where it stands.
//   - A deleted entry loses its lines.
//   - New entries are appended.
//   - A new note becomes a comment above its entry.
//
// Every other byte stays, and so do the comments of deleted entries, because a note cannot be told from a heading. The exception is the
// comment with the end of a temporary entry. Once that is outdated, it would tell the operator to delete a valid entry.

// A textEditor edits the source text of a table with fixed keys.
type textEditor struct {
	format  dict.SourceOptions
	entries *packed.Table     // those that the text should have
	notes   map[string]string // by key

	lines     []string          // the physical lines, each with its line ending; a deleted one is empty
	newline   string            // the line ending for added lines
	oldValues map[string]string // of the original text, by key
	oldNotes  map[string]string
	isEdited  map[string]bool // the keys whose first line has been dealt with

	unwritableKeys []string // those whose entries could only be written as comments, which postmap ignores
}

// editText returns the original text with the least changes that give it these entries and notes. It returns an error if the
// original has another format, or if the result would not read back as the entries.
func editText(original []byte, format dict.SourceOptions, entries *packed.Table, notes map[string]string) ([]byte, error) {
	format.Lenient = true
	format.Notes = true
	e := &textEditor{
		format:   format,
		entries:  entries,
		notes:    notes,
		isEdited: map[string]bool{},
	}
	if err := e.read(original); err != nil {
		return nil, err
	}
	for line, err := range dict.LogicalLines(bytes.NewReader(original)) {
		if err != nil {
			return nil, err
		}
		if !line.Comment && !line.Orphan {
			e.editEntry(line.Line-1, string(line.Text))
		}
	}
	e.appendNewEntries()

	edited := []byte(strings.Join(e.lines, ""))
	if err := e.check(edited); err != nil {
		return nil, err
	}
	return edited, nil
}

// disabledPrefix turns an unmerged line that must have no effect into a comment.
const disabledPrefix = "# not merged: "

// disableEntries returns a text in which all lines with the keys of the given entries are comments.
func disableEntries(original []byte, format dict.SourceOptions, entries map[string][]byte) ([]byte, error) {
	if len(entries) == 0 {
		return original, nil
	}
	format.Lenient = true
	e := &textEditor{format: format}
	if err := e.read(original); err != nil {
		return nil, err
	}
	for line, err := range dict.LogicalLines(bytes.NewReader(original)) {
		if err != nil {
			return nil, err
		}
		if line.Comment || line.Orphan {
			continue
		}
		if _, isDisabled := entries[e.keyOf(string(line.Text))]; isDisabled {
			for _, i := range e.linesOfEntry(line.Line - 1) {
				e.lines[i] = disabledPrefix + e.lines[i]
			}
		}
	}
	return []byte(strings.Join(e.lines, "")), nil
}

// read splits the original text into lines, and notes the entries that postmap(1) finds in it.
func (e *textEditor) read(original []byte) error {
	source, warnings, err := dict.LoadSource(bytes.NewReader(original), e.format)
	if err != nil {
		return err
	}
	if source.Len() == 0 && len(warnings) > 0 {
		return errors.New("none of its lines is an entry")
	}
	e.oldValues = map[string]string{}
	for key, value := range source.All() {
		e.oldValues[string(key)] = string(value)
	}
	e.oldNotes = map[string]string{}
	for _, comment := range slices.Backward(source.Annotations()) { // Of a repeated key, the first line counts.
		e.oldNotes[string(comment.Key)] = comment.Note
	}

	e.lines = slices.Collect(strings.Lines(string(original)))
	e.newline = "\n"
	if len(e.lines) > 0 && strings.HasSuffix(e.lines[0], "\r\n") {
		e.newline = "\r\n"
	}
	return nil
}

// editEntry edits the entry that starts at lines[first]. text is that line joined with its continuation lines.
func (e *textEditor) editEntry(first int, text string) {
	key := e.keyOf(text)
	oldValue, isEntry := e.oldValues[key]
	if !isEntry {
		return // postmap skips this line.
	}
	e.deleteOutdatedEnd(first, key)
	value, isWanted := e.entries.Get([]byte(key))
	if !isWanted {
		e.deleteLines(first)
		return
	}
	if e.isEdited[key] {
		return // postmap ignores a repeated key.
	}
	e.isEdited[key] = true

	if !e.isSameValue(string(value), oldValue) {
		line := e.withValue(e.lines[first], key, string(value))
		e.deleteLines(first)
		e.lines[first] = line
	}
	if note := e.notes[key]; !hasNote(e.oldNotes[key], note) {
		comment := e.comment(note)
		if e.oldNotes[key] != "" {
			comment = "#" + e.newline + comment // An empty comment keeps the earlier one out of the note.
		}
		e.lines[first] = comment + e.lines[first]
	}
}

// deleteOutdatedEnd deletes the comment with which an earlier revert has marked the entry at lines[first] as temporary, unless the entry is
// to get the same comment again.
func (e *textEditor) deleteOutdatedEnd(first int, key string) {
	if first == 0 || !strings.HasPrefix(e.lines[first-1], "#") || !load.IsTemporaryComment(e.lines[first-1]) {
		return
	}
	note := e.notes[key]
	if load.IsTemporaryComment(note) && hasNote(e.oldNotes[key], note) {
		return
	}
	oldComment := strings.TrimSpace(strings.TrimPrefix(e.lines[first-1], "#"))
	e.oldNotes[key] = strings.TrimSpace(strings.TrimSuffix(e.oldNotes[key], oldComment))
	e.lines[first-1] = ""
}

// hasNote reports whether the comment above an entry contains its note. That of a deleted entry may precede it.
func hasNote(comment, note string) bool {
	return note == "" || comment == note || strings.HasSuffix(comment, " "+note)
}

// cutKey splits a line into its key as it is written, and the rest after the separator.
func (e *textEditor) cutKey(line string) (key, rest string) {
	if e.format.Aliases {
		return dbfile.CutKey(line, ":")
	}
	return dbfile.CutKey(line, dict.Blanks)
}

// keyOf returns the key of a line as the database has it.
func (e *textEditor) keyOf(line string) string {
	key, _ := e.cutKey(line)
	if !e.format.Aliases || !strings.ContainsAny(key, dict.Blanks+`"\(`) {
		return string(dict.AppendFoldAs(nil, []byte(key), e.format.NoUTF8))
	}
	// postalias(1) removes quotes and blanks from a name. Its parser is too slow to be used for every line.
	source, _, err := dict.LoadSource(strings.NewReader(line), e.format)
	if err != nil {
		return ""
	}
	for key := range source.All() {
		return string(key)
	}
	return ""
}

// isSameValue reports whether a wanted value is stored as the value that a text has.
func (e *textEditor) isSameValue(wanted, stored string) bool {
	return wanted == stored || e.format.Aliases && load.IsStoredAs(wanted, stored)
}

// deleteLines deletes the entry that starts at lines[first].
func (e *textEditor) deleteLines(first int) {
	for _, i := range e.linesOfEntry(first) {
		e.lines[i] = ""
	}
}

// linesOfEntry returns the indexes of the entry that starts at lines[first], without the comments between its continuation lines.
func (e *textEditor) linesOfEntry(first int) []int {
	indexes := []int{first}
	for i := first + 1; i < len(e.lines); i++ {
		text := strings.TrimLeft(e.lines[i], dict.Blanks)
		if text == "" || text[0] == '#' {
			continue
		}
		if text == e.lines[i] {
			break // The next entry starts here.
		}
		indexes = append(indexes, i)
	}
	return indexes
}

// withValue returns the first line of an entry with another value. The key keeps its spelling, and the value its column.
func (e *textEditor) withValue(line, key, value string) string {
	_, rest := e.cutKey(line)
	oldValue := strings.TrimLeft(rest, dict.Blanks)
	if oldValue == "" {
		return e.entryLine(key, value, "") // The value began on a continuation line.
	}
	return strings.TrimSuffix(line, oldValue) + value + e.newline
}

func (e *textEditor) appendNewEntries() {
	for key, value := range e.entries.All() {
		if _, exists := e.oldValues[string(key)]; exists {
			continue
		}
		if last := len(e.lines) - 1; last >= 0 && e.lines[last] != "" && !strings.HasSuffix(e.lines[last], "\n") {
			e.lines[last] += e.newline
		}
		e.lines = append(e.lines, e.entryLine(string(key), string(value), e.notes[string(key)]))
	}
}

// entryLine returns an entry as an export writes it, below its note unless that is empty.
func (e *textEditor) entryLine(key, value, note string) string {
	var text strings.Builder
	writer := dict.NewSourceWriter(&text)
	writer.Options = e.format
	writer.EntryWithNote([]byte(key), []byte(value), note) // A strings.Builder does not fail.
	if writer.Directives > 0 {
		e.unwritableKeys = append(e.unwritableKeys, key)
	}
	return strings.ReplaceAll(text.String(), "\n", e.newline)
}

func (e *textEditor) comment(note string) string {
	line, _, _ := strings.Cut(e.entryLine("key", "value", note), "\n")
	return line + "\n"
}

// check returns an error unless a text has exactly the wanted entries.
func (e *textEditor) check(text []byte) error {
	if len(e.unwritableKeys) > 0 {
		return fmt.Errorf("the file format cannot represent the entry %q", e.unwritableKeys[0])
	}
	source, _, err := dict.LoadSource(bytes.NewReader(text), e.format)
	if err != nil {
		return err
	}
	for key, stored := range source.All() {
		if wanted, exists := e.entries.Get(key); !exists || !e.isSameValue(string(wanted), string(stored)) {
			return fmt.Errorf("the entry %q cannot be edited in place", key)
		}
	}
	if source.Len() != e.entries.Len() {
		return fmt.Errorf("the edited text has %d entries instead of %d", source.Len(), e.entries.Len())
	}
	return nil
}
