package pattern

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"

	"postraft/dict"
	"postraft/dict/budget"
)

// A pattern table is stored as entries of a raft table, one for each line of its text. The key is the line number with
// leading zeros, so that the entries sort like the lines. The value is the line.

// maxLines is the largest number of lines of a table: more would need a longer key.
const maxLines = 99_999_999

// LineKey returns the key of line n. The first line is 1.
func LineKey(n int) []byte { return fmt.Appendf(nil, "%08d", n) }

// Entries yields the lines of a text as entries, sorted by key.
func Entries(text []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		n := 0
		for line := range bytes.Lines(text) {
			if n++; !yield(LineKey(n), bytes.TrimSuffix(line, []byte("\n"))) {
				return
			}
		}
	}
}

// Text returns the text of a table: all lines, each with a newline.
func Text(entries iter.Seq2[[]byte, []byte]) []byte {
	var text []byte
	for _, line := range entries {
		text = append(append(text, line...), '\n')
	}
	return text
}

// Count returns the number of lines that are neither empty nor comments.
func Count(entries iter.Seq2[[]byte, []byte]) int {
	n := 0
	for _, line := range entries {
		if line = bytes.TrimLeft(line, dict.Blanks); len(line) > 0 && line[0] != '#' {
			n++
		}
	}
	return n
}

// checkText returns an ErrBadSource that lists the bad lines, unless a raft table of this type can hold the text. If
// lenient, the rules that Postfix skips are only warnings.
func checkText(memory *budget.Reservation, typ string, text []byte, lenient bool) (warnings []dict.Problem, err error) {
	_, warnings, err = parse(memory, typ, text, lenient)
	if !lenient {
		warnings = nil
	}
	if err != nil {
		return warnings, err
	}
	return warnings, checkLines(typ, Entries(text))
}

// CheckEntries returns an ErrBadSource unless entries are the lines 1, 2, 3 and so on of a text that a raft table of
// this type can hold. memory may be nil.
func CheckEntries(memory *budget.Reservation, typ string, entries iter.Seq2[[]byte, []byte]) error {
	if err := checkLines(typ, entries); err != nil {
		return err
	}
	// Rules that are too large are refused before their text is copied.
	meter := memory.NewInput()
	for _, line := range entries {
		if err := meter.Add(int(Footprint(typ, 1, int64(len(line))))); err != nil {
			return err
		}
	}
	_, _, err := parse(memory, typ, Text(entries), true)
	return err
}

// checkLines is CheckEntries without a look at the rules.
func checkLines(typ string, entries iter.Seq2[[]byte, []byte]) error {
	n := 0
	for key, value := range entries {
		n++
		if n > maxLines || !bytes.Equal(key, LineKey(n)) {
			return fmt.Errorf("%w: entry %d of a %s table has the key %q: want the number of the line, %q", dict.ErrBadSource, n,
				typ, key, LineKey(n))
		}
		if err := dict.CheckEntry(key, value); err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
	}
	return nil
}

// rules is the text of a pattern table.
type rules []byte

func (r rules) All() iter.Seq2[[]byte, []byte] { return Entries(r) }
func (r rules) Bytes() int64                   { return int64(len(r)) }
func (r rules) IsBlank() bool                  { return len(bytes.Trim(r, dict.Blanks)) == 0 }

func (r rules) Len() (n int) {
	for range r.All() {
		n++
	}
	return n
}

// Load reads the text of a table of any type: rules, or the source text of postmap(1).
func Load(r io.Reader, typ string, opts dict.SourceOptions) (content dict.Content, warnings []dict.Problem, err error) {
	if !dict.IsPattern(typ) {
		return dict.LoadSource(r, opts)
	}
	if !opts.Verbatim {
		r = dict.Clean(r)
	}
	text, err := readText(opts.Memory, r, typ)
	if err != nil {
		return nil, nil, err
	}
	if !opts.Verbatim {
		text = withoutTemporaryComments(text)
		warnings, err = doubts(typ, text, opts.Lenient)
	}
	if err == nil {
		var more []dict.Problem
		more, err = checkText(opts.Memory, typ, text, opts.Lenient)
		warnings = append(warnings, more...)
	}
	if bad := new(dict.SourceError); errors.As(err, &bad) && bad.Skippable {
		if _, hard := checkText(opts.Memory, typ, text, true); hard != nil {
			err = hard
		}
	}
	return rules(text), warnings, err
}

// withoutTemporaryComments removes the comments about temporary entries from an export. A pattern table stores its comments, so
// they would otherwise outlive those entries.
func withoutTemporaryComments(text []byte) []byte {
	if !bytes.Contains(text, []byte(dict.TemporaryComment)) {
		return text
	}
	var kept []byte
	for line := range bytes.Lines(text) {
		if !bytes.HasPrefix(line, []byte(dict.TemporaryComment+" ")) {
			kept = append(kept, line...)
		}
	}
	return kept
}

// doubts reports the lines for which there is a dict.Doubt. A line is bad only if its rule is bad, or has a carriage return.
// A valid regular expression gets no warning either, as it may look for any character.
func doubts(typ string, text []byte, lenient bool) ([]dict.Problem, error) {
	found := &dict.Diagnostics{Lenient: lenient}
	for line := range dict.LogicalLines(bytes.NewReader(text)) { // checkText reports the error
		why := dict.Doubt(line.Text)
		if why == "" {
			continue
		}
		if !dict.HidesLine(line.Text) {
			rule := string(line.Text)
			if _, isIf := cutKeyword(rule, "if"); isIf {
				rule += "\nendif"
			}
			if _, _, err := parse(nil, typ, []byte(rule), false); err == nil {
				if typ == dict.TypeCIDR {
					found.Note(line.Line, why)
				}
				continue
			}
		}
		found.Warn(line.Line, "%s", why)
	}
	return found.Result()
}
