package csvtable

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"postraft/dict"
)

const (
	readSize = 64 << 10

	// maxRecordSize has room for the largest entry in its escaped form, and for other columns.
	maxRecordSize = 4 << 20
)

// Reasons why a line is not a row of the table.
const (
	skipEmpty         = "empty"
	skipComment       = "comment"
	skipSeparatorLine = `"sep=" line`
	skipTypeLine      = `"#TYPE" line`
	skipFence         = "Markdown code fence"
	skipTitle         = "title"
	skipHeader        = "header"
	skipOtherAddress  = "non-SMTP address"
	skipNoAddress     = "no address"
	skipExpired       = "expired"
)

// A record is a row of the file. Its cells are unquoted and trimmed, and valid until the next record is read.
type record struct {
	line    int
	cells   [][]byte
	skip    string // why the record is not a row of the table; empty if it may be one
	problem string // why the cells cannot be trusted; empty if they can
}

// A scanner splits text into records. Unlike encoding/csv, it accepts CR as a line end and spaces after a closing quote, and
// it does not allocate for each record.
type scanner struct {
	lines     *bufio.Scanner
	separator byte
	line      int // the number of the last line that was read

	cells  [][]byte
	buffer []byte // holds the cells of a record with quotes
	ends   []int  // of the cells in buffer
}

func newScanner(r io.Reader, separator byte) *scanner {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, readSize), maxRecordSize)
	lines.Split(splitLines)
	return &scanner{lines: lines, separator: separator}
}

// splitLines is a bufio.SplitFunc for lines that end with LF, CR or CRLF.
func splitLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	end := indexLineEnd(data)
	switch {
	case end < 0 && atEOF && len(data) > 0:
		return len(data), data, nil
	case end < 0, data[end] == '\r' && end+1 == len(data) && !atEOF:
		return 0, nil, nil
	case bytes.HasPrefix(data[end:], []byte("\r\n")):
		return end + 2, data[:end], nil
	default:
		return end + 1, data[:end], nil
	}
}

// indexLineEnd returns the index of the first CR or LF, or -1. It searches in windows, so that a text with only one of the two is
// not searched to its end for the other.
func indexLineEnd(data []byte) int {
	const windowSize = 256
	for start := 0; start < len(data); start += windowSize {
		window := data[start:min(start+windowSize, len(data))]
		lf := bytes.IndexByte(window, '\n')
		if lf >= 0 {
			window = window[:lf]
		}
		if cr := bytes.IndexByte(window, '\r'); cr >= 0 {
			return start + cr
		}
		if lf >= 0 {
			return start + lf
		}
	}
	return -1
}

// nextLine returns the next line, or io.EOF.
func (s *scanner) nextLine() ([]byte, error) {
	if s.lines.Scan() {
		s.line++
		return s.lines.Bytes(), nil
	}
	err := s.lines.Err()
	switch {
	case err == nil:
		return nil, io.EOF
	case errors.Is(err, bufio.ErrTooLong):
		return nil, formatError(s.line+1, fmt.Sprintf("the line is longer than %d bytes", maxRecordSize))
	case errors.Is(err, dict.ErrBadSource):
		return nil, err // It names its line.
	default:
		return nil, fmt.Errorf("read line %d: %w", s.line+1, err)
	}
}

// next returns the next record, or io.EOF.
func (s *scanner) next() (record, error) {
	line, err := s.nextLine()
	if err != nil {
		return record{}, err
	}
	// Files that were concatenated have a mark at the start of each part.
	line = bytes.TrimPrefix(line, []byte(byteOrderMark))
	rec := record{line: s.line, skip: s.classify(line)}
	if rec.skip != "" {
		return rec, nil
	}

	s.cells = s.cells[:0]
	if bytes.IndexByte(line, '"') < 0 {
		s.splitPlain(line)
	} else if err := s.splitQuoted(line, &rec); err != nil {
		return record{}, err
	}

	rec.skip = skipEmpty
	for i, cell := range s.cells {
		s.cells[i] = trimCell(cell)
		if len(s.cells[i]) > 0 {
			rec.skip = ""
		}
	}
	rec.cells = s.cells
	return rec, nil
}

// classify returns why a line is not a record, or "" if it is one.
func (s *scanner) classify(line []byte) string {
	if _, ok := declaredSeparator(line); ok && s.line == 1 {
		return skipSeparatorLine
	}
	line = bytes.TrimLeft(line, " ")
	switch {
	case len(line) == 0:
		return skipEmpty
	case line[0] == '`' && bytes.HasPrefix(line, []byte("```")):
		return skipFence
	case line[0] != '#':
		return ""
	case bytes.HasPrefix(line, []byte("#TYPE ")):
		return skipTypeLine
	case len(line) > 1 && line[1] == s.separator:
		return "" // "#" is the name of a column with row numbers.
	default:
		return skipComment
	}
}

// declaredSeparator returns the separator in a line such as "sep=;", which tells Excel how to split the rest.
func declaredSeparator(line []byte) (separator byte, ok bool) {
	const prefix = "sep="
	line = bytes.TrimPrefix(line, []byte(`"`))
	if len(line) <= len(prefix) || line[len(prefix)-1] != '=' || !bytes.EqualFold(line[:len(prefix)], []byte(prefix)) {
		return 0, false
	}
	separator = line[len(prefix)]
	return separator, separator != '"' && len(bytes.Trim(line[len(prefix)+1:], `" `+string(separator))) == 0
}

func (s *scanner) splitPlain(line []byte) {
	for {
		end := bytes.IndexByte(line, s.separator)
		if end < 0 {
			s.cells = append(s.cells, line)
			return
		}
		s.cells = append(s.cells, line[:end])
		line = line[end+1:]
	}
}

// splitQuoted splits a record that has quotes, and may therefore continue on the following lines.
func (s *scanner) splitQuoted(line []byte, rec *record) error {
	s.buffer = s.buffer[:0]
	s.ends = s.ends[:0]
	for more := true; more; {
		quoted, isQuoted := s.cutOpeningQuote(line)
		if isQuoted {
			var err error
			line, err = s.appendQuoted(quoted)
			if err != nil {
				return err
			}
		}

		var plain []byte
		plain, line, more = bytes.Cut(line, []byte{s.separator})
		if isQuoted && len(trimCell(plain)) > 0 {
			if s.line != rec.line {
				return formatError(rec.line, "a quote is not closed")
			}
			rec.problem = `text follows a closing quote (a quote inside a field is written "")`
		}
		s.buffer = append(s.buffer, plain...)
		s.ends = append(s.ends, len(s.buffer))
	}

	start := 0
	for _, end := range s.ends {
		s.cells = append(s.cells, s.buffer[start:end])
		start = end
	}
	return nil
}

// cutOpeningQuote returns what follows the quote with which a field starts. The quotes in "john doe"@example.com do not count,
// because they belong to the address.
func (s *scanner) cutOpeningQuote(field []byte) (rest []byte, ok bool) {
	for len(field) > 0 && field[0] != s.separator && (field[0] == ' ' || field[0] == '\t') {
		field = field[1:]
	}
	if len(field) == 0 || field[0] != '"' {
		return nil, false
	}
	rest = field[1:]
	closing := bytes.IndexByte(rest, '"')
	isLocalPart := closing > 0 && bytes.HasPrefix(rest[closing+1:], []byte("@")) && bytes.IndexByte(rest[:closing], s.separator) < 0
	return rest, !isLocalPart
}

// appendQuoted adds the text up to the closing quote to the buffer, and returns the rest of the line in which that quote is.
func (s *scanner) appendQuoted(text []byte) (rest []byte, err error) {
	firstLine := s.line
	for {
		before, after, found := bytes.Cut(text, []byte(`"`))
		s.buffer = append(s.buffer, before...)
		switch {
		case found && bytes.HasPrefix(after, []byte(`"`)):
			s.buffer = append(s.buffer, '"')
			text = after[1:]
		case found:
			return after, nil
		default:
			s.buffer = append(s.buffer, '\n')
			text, err = s.nextLine()
			if err == io.EOF || len(s.buffer) > maxRecordSize {
				return nil, formatError(firstLine, "a quote is not closed")
			}
			if err != nil {
				return nil, err
			}
		}
	}
}
