// Package export writes a version of a raft table as source text.
package export

import (
	"bufio"
	"fmt"
	"io"
	"time"

	"postraft/dict"
	"postraft/fsm"
)

// Text is a table, or a part of it, as source text.
type Text struct {
	Table *fsm.Table
	Has   func(key []byte) bool // selects the keys of a hash table; nil means all
	Notes bool                  // each note is a comment above its entry
}

func (e Text) has(key []byte) bool {
	return e.Has == nil || e.Has(key)
}

// Write writes the permanent entries as source text. Temporary ones follow as comments, because importing the text would
// otherwise make them permanent.
func (e Text) Write(w io.Writer) error {
	// After an error, out discards everything, and Flush reports it.
	out := bufio.NewWriterSize(w, 64<<10)
	if dict.IsPattern(e.Table.Type) {
		for _, line := range e.Table.Permanent().After(nil) {
			out.Write(line)
			out.WriteByte('\n')
		}
	} else if err := e.writeEntries(out); err != nil {
		return err
	}
	for key, item := range e.Table.TemporaryItems() {
		if e.has(key) {
			fmt.Fprintf(out, "%s %s %q %q\n", dict.TemporaryComment, item.Expires.Format(time.RFC3339), key, item.Temporary.Value)
		}
	}
	return out.Flush()
}

func (e Text) writeEntries(out *bufio.Writer) error {
	isEmpty := true
	source := dict.NewSourceWriter(out)
	source.Options.NoUTF8 = e.Table.Settings.NoUTF8
	for key, value := range e.Table.Permanent().After(nil) {
		if !e.has(key) {
			continue
		}
		isEmpty = false
		note := ""
		if e.Notes {
			note = e.Table.Item(key).Permanent.Note
		}
		if err := source.EntryWithNote(key, value, note); err != nil {
			return err
		}
	}
	if isEmpty {
		// Importing a text without any comment would be refused.
		out.WriteString("# no entries\n")
	}
	return nil
}
