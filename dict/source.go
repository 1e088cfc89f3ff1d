package dict

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"postraft/dict/budget"
)

const (
	// directivePrefix starts the comments that have a meaning to this package.
	directivePrefix = "#postraft:"

	// entryDirective starts a comment that holds an entry; see the package comment.
	entryDirective = directivePrefix + "entry"

	// noteDirective starts a comment that holds a quoted note.
	noteDirective = directivePrefix + "note"

	// TemporaryComment starts a comment with which an export mentions a temporary entry. An import ignores it.
	TemporaryComment = directivePrefix + "temporary"
)

// SourceOptions are options for reading source text.
type SourceOptions struct {
	Lenient  bool // skip bad lines as postmap does, and return warnings instead of an error
	NoFold   bool // do not fold keys (postmap -f)
	NoUTF8   bool // as with smtputf8_enable = no: take any bytes, and fold only A-Z
	Aliases  bool // the text has the format of aliases(5)
	Verbatim bool // take the text byte for byte as Postfix does, without Clean and Doubt
	IsText   bool // the text is known to be source text, so it is not refused if it looks like CSV
	Notes    bool // the comment directly above an entry is its note; see Source.Annotations

	// Memory limits what the entries may take. Nil means no limit.
	Memory *budget.Reservation

	// Clock resolves the durations in a column of expiries. Nil is the clock of this host.
	Clock Clock
}

// A Clock tells the time.
type Clock interface {
	Now() time.Time
}

// refusesCSV reports whether text that looks like CSV is an error.
func (o SourceOptions) refusesCSV() bool {
	return !o.IsText && !o.Verbatim && !o.Aliases
}

// A sourceEntry is an entry of source text. key and value are valid until the next entry is read.
type sourceEntry struct {
	line       int
	key, value []byte
	note       string // not stored in the blocks of a Source
}

// readSource reads the source text of postmap(1) and calls emit for each good entry, in the order of the text. It reports
// bad lines to found. commented says that the text has a comment. The error is only what ended the reading early.
//
// Even if lenient, some lines are errors: entries that a raft table cannot hold (CheckEntry), and damaged directives.
func readSource(r io.Reader, opts SourceOptions, found *Diagnostics, emit func(sourceEntry)) (commented bool, err error) {
	in := &lineReader{opts: opts, found: found}
	if !opts.Verbatim {
		r = Clean(r)
	}
	var csv csvTally
	comments := commentTracker{isAliases: opts.Aliases}
	for line, err := range LogicalLines(r) {
		if err != nil {
			return commented, err
		}
		commented = commented || line.Comment
		if opts.refusesCSV() {
			csv.add(line)
		}
		if key, value, ok := in.entry(line); ok {
			emit(sourceEntry{line: line.Line, key: key, value: value, note: comments.noteAbove(line.Line)})
		}
		if opts.Notes {
			comments.observe(line)
		}
	}
	if !in.tally.isAliasFile() {
		if err := csv.check(found); err != nil {
			return commented, err
		}
	}
	switch {
	case in.firstAlias == 0:
	case in.tally.isAliasFile():
		found.Warn(in.firstAlias, aliasLine)
	default:
		found.Note(in.firstAlias, aliasLine+" If so, import it with the type aliases")
	}
	return commented, nil
}

type lineReader struct {
	opts   SourceOptions
	found  *Diagnostics
	folded []byte // memory of the last folded key

	tally      aliasTally
	firstAlias int // the first line that looks like an alias; 0 if there is none, or if Lenient
}

// entry returns the entry of a line. It is valid until the next call. ok is false if the line has no valid entry.
func (in *lineReader) entry(line LogicalLine) (key, value []byte, ok bool) {
	found, lenient := in.found, in.opts.Lenient
	switch {
	case line.Comment:
		if why := in.opts.doubt(line.Text); why != "" {
			found.Warn(line.Line, "%s", why)
		}
		var err error
		if key, value, ok, err = parseDirective(line.Text); !ok {
			return nil, nil, false
		}
		if err != nil {
			found.Refuse(line.Line, err)
			return nil, nil, false
		}
	case line.Orphan:
		found.Warn(line.Line, "the line starts with white space, but there is no previous line to continue")
		return nil, nil, false
	default:
		text := line.Text
		if i := bytes.IndexByte(text, 0); i >= 0 {
			found.Warn(line.Line, "NUL byte; the rest of the line is ignored (if the text is UTF-16, save it as UTF-8)")
			if !lenient {
				return nil, nil, false
			}
			// If the part before the NUL is not ASCII, postmap checks whether the whole line is UTF-8.
			if text = text[:i]; !in.opts.NoUTF8 && !IsASCII(text) && !utf8.Valid(line.Text) {
				return nil, nil, false
			}
		}
		why := in.opts.doubt(text)
		if why != "" {
			if !lenient && misread(text) {
				found.Warn(line.Line, "%s", why)
				return nil, nil, false
			}
			found.Note(line.Line, why)
		}
		key, value, why = in.opts.split(text)
		if why != "" {
			found.Warn(line.Line, "%s", why)
			return nil, nil, false
		}
		in.tally = in.tally.with(in.opts, key, value)
		if alias := in.opts.misreadsAlias(key, value); lenient && (alias || !in.opts.Aliases && key[len(key)-1] == ':') {
			found.Note(line.Line, aliasLine)
		} else if alias && in.firstAlias == 0 {
			in.firstAlias = line.Line
		}
		if !in.opts.NoFold {
			in.folded = AppendFoldAs(in.folded[:0], key, in.opts.NoUTF8)
			key = in.folded
		}
	}
	if err := CheckEntry(key, value); err != nil {
		found.Refuse(line.Line, fmt.Errorf("entry %s: %w", quoteShort(key), err))
		return nil, nil, false
	}
	return key, value, true
}

func (o SourceOptions) doubt(line []byte) string {
	if o.Verbatim {
		return ""
	}
	return Doubt(line)
}

// split divides a logical line without NUL bytes into key and value. If the line is bad, why says what is wrong.
func (o SourceOptions) split(text []byte) (key, value []byte, why string) {
	switch {
	case !o.NoUTF8 && !utf8.Valid(text):
		return nil, nil, "not UTF-8 (convert the text, or import with --no-utf8 if Postfix has smtputf8_enable = no)"
	case o.Aliases:
		return splitAlias(text)
	}
	end, open := keyEnd(text)
	if open {
		return nil, nil, "unbalanced quote in the key"
	}
	key = text[:end]
	value = trimBlanks(text[end:])
	if len(value) == 0 && bytes.Count(key, []byte(":")) == 1 {
		return nil, nil, "expected a key, white space and a value (an alias file must be imported with the type aliases)"
	}
	if len(key) == 0 || len(value) == 0 {
		return nil, nil, "expected a key, white space and a value"
	}
	return key, value, ""
}

// keyEnd returns the index of the white space after the key at the start of text. White space in quotes or after a
// backslash is part of the key. open says that a quote is not closed.
func keyEnd(text []byte) (end int, open bool) {
	for end < len(text) {
		switch c := text[end]; {
		case c == '\\' && end+1 < len(text):
			end++
		case c == '"':
			open = !open
		case IsBlank(c) && !open:
			return end, open
		}
		end++
	}
	return end, open
}

// parseDirective returns the entry of a comment. ok is false for an ordinary comment.
func parseDirective(comment []byte) (key, value []byte, ok bool, err error) {
	quoted, isDirective := bytes.CutPrefix(comment, []byte(entryDirective))
	if !isDirective {
		return nil, nil, false, nil
	}
	k, rest, okKey := cutQuoted(string(quoted))
	v, rest, okValue := cutQuoted(rest)
	if !okKey || !okValue || strings.Trim(rest, Blanks) != "" {
		return nil, nil, true, fmt.Errorf("%s requires two quoted strings", entryDirective)
	}
	return []byte(k), []byte(v), true, nil
}

// cutQuoted removes white space and a quoted string from the beginning of s.
func cutQuoted(s string) (value, rest string, ok bool) {
	trimmed := strings.TrimLeft(s, Blanks)
	if len(trimmed) == len(s) || !strings.HasPrefix(trimmed, `"`) {
		return "", s, false
	}
	quoted, err := strconv.QuotedPrefix(trimmed)
	if err != nil {
		return "", s, false
	}
	value, err = strconv.Unquote(quoted)
	return value, trimmed[len(quoted):], err == nil
}

// A SourceWriter writes entries as source text from which LoadSource reads exactly the same entries. It has no buffer.
// Only one goroutine may use it.
type SourceWriter struct {
	Options SourceOptions // with which the text will be read

	w          io.Writer
	buf        []byte
	tally      aliasTally // of the plain lines
	csv        csvTally   // likewise
	folded     []byte
	Directives int // number of entries written as directives, because they do not fit into the format of postmap(1)
}

func NewSourceWriter(w io.Writer) *SourceWriter { return &SourceWriter{w: w} }

// Entry writes one entry.
func (s *SourceWriter) Entry(key, value []byte) error {
	return s.EntryWithNote(key, value, "")
}

// EntryWithNote writes one entry below a comment with its note, which must pass CheckNote. An empty note has no comment.
func (s *SourceWriter) EntryWithNote(key, value []byte, note string) error {
	if note != "" {
		if _, err := io.WriteString(s.w, noteComment(note, s.Options)); err != nil {
			return err
		}
	}
	s.buf = append(s.buf[:0], key...)
	if s.Options.Aliases {
		s.buf = append(append(s.buf[:0], aliasName(key)...), ':')
	}
	s.buf = append(append(s.buf, '\t'), value...)
	s.folded = AppendFoldAs(s.folded[:0], key, s.Options.NoUTF8)
	tally := s.tally.with(s.Options, key, value)
	if bytes.Equal(key, s.folded) && s.Options.plain(s.buf, key, value) && !tally.isAliasFile() {
		s.tally = tally
		s.declareText()
		s.buf = append(s.buf, '\n')
	} else {
		s.Directives++
		s.buf = append(append(s.buf[:0], entryDirective...), ' ')
		s.buf = append(strconv.AppendQuote(s.buf, string(key)), ' ')
		s.buf = append(strconv.AppendQuote(s.buf, string(value)), '\n')
	}
	_, err := s.w.Write(s.buf)
	return err
}

// declareText puts a TextDirective before the line in buf if the line makes the text look like CSV.
func (s *SourceWriter) declareText() {
	if !s.Options.refusesCSV() || s.csv.declaredText {
		return
	}
	s.csv.add(LogicalLine{Text: s.buf})
	if s.csv.finding().text != "" {
		s.csv.declaredText = true
		s.buf = append([]byte(TextDirective+"\n"), s.buf...)
	}
}

// plain reports whether LoadSource reads exactly this entry from line, which is "key TAB value". The value of an alias
// may change in white space and quotes, which local(8) ignores.
func (o SourceOptions) plain(line, key, value []byte) bool {
	if len(key) == 0 || line[0] == '#' || IsBlank(line[0]) || bytes.IndexByte(line, '\n') >= 0 ||
		bytes.IndexByte(line, 0) >= 0 {
		return false
	}
	if !o.Verbatim && (HidesLine(line) || bytes.HasPrefix(line, []byte(byteOrderMark)) || WideEncoding(line) != "") {
		return false
	}
	k, v, why := o.split(line)
	return why == "" && bytes.Equal(k, key) && (o.Aliases || bytes.Equal(v, value))
}
