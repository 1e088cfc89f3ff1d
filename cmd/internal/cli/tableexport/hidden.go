package tableexport

// The source text of postmap(1) cannot express every entry. An export writes such an entry as a comment:
//
//	#postraft:entry "info@example.com" "ann@example.net "
//
// "postraft table import" reads that comment, but postmap ignores it, so plain Postfix would reject that address. This file finds
// these hidden entries in the exported text, and warns of each. It does not matter which version of the agent has written the text.

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
	"postraft/dict/tablefile"
)

const hiddenEntryPrefix = "#postraft:entry "

// WriteTable writes a table, and then warns of each hidden entry in the output.
func WriteTable(a *app.App, out io.Writer, table string, format tablefile.Options, write TableWriter) error {
	if format.IsCSV("") {
		return write(out, table, format)
	}
	var finder hiddenEntryFinder
	if err := write(io.MultiWriter(out, &finder), table, format); err != nil {
		return err
	}
	for _, entry := range finder.found {
		a.Warnf("table %s: postmap(1) will not read the entry %q, which is exported as a comment because %s", table, entry.key, entry.cause)
	}
	return nil
}

// A hiddenEntry lacks the value, because that may be a password.
type hiddenEntry struct {
	key   string
	cause string
}

// A hiddenEntryFinder collects the hidden entries in the text that is written to it.
type hiddenEntryFinder struct {
	found []hiddenEntry
	line  []byte // the part of the current line that has been written
}

// Write implements io.Writer.
func (f *hiddenEntryFinder) Write(text []byte) (int, error) {
	for part := range bytes.Lines(text) {
		f.line = append(f.line, part...)
		if bytes.HasSuffix(part, []byte("\n")) {
			f.examine(f.line)
			f.line = f.line[:0]
		}
	}
	return len(text), nil
}

func (f *hiddenEntryFinder) examine(line []byte) {
	quoted, isHidden := bytes.CutPrefix(line, []byte(hiddenEntryPrefix))
	if !isHidden {
		return
	}
	var key, value string
	if _, err := fmt.Sscanf(string(quoted), "%q %q", &key, &value); err != nil {
		return // The text of a pattern table may have any comment.
	}
	f.found = append(f.found, hiddenEntry{key: key, cause: explainHiddenEntry(key, value)})
}

// explainHiddenEntry names the usual reasons why source text cannot express an entry.
func explainHiddenEntry(key, value string) string {
	switch {
	case value == "":
		return "its value is empty"
	case strings.Trim(value, dict.Blanks) != value:
		return "its value begins or ends with white space"
	case strings.ContainsAny(value, "\r\n"):
		return "its value contains a line break"
	case strings.ContainsAny(key, dict.Blanks):
		return "its key contains white space"
	case strings.ContainsFunc(key, unicode.IsUpper):
		return "its key contains capital letters"
	case strings.HasPrefix(key, "#"):
		return "its key begins with #"
	case !utf8.ValidString(key) || !utf8.ValidString(value):
		return "it is not valid UTF-8"
	default:
		return "source text cannot express it"
	}
}
