package dict

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
)

// MaxLineLen is the longest logical line of source text in bytes. It is enough for the largest entry as a directive of
// SourceWriter, where each byte can become four (\xff).
const MaxLineLen = 4*(MaxKeyLen+MaxValueLen) + 64

// A LogicalLine is a line of a Postfix file together with its continuation lines. The newlines between them are
// removed, the white space is kept.
type LogicalLine struct {
	Line int    // number of its first physical line, from 1
	Text []byte // without the final newline; valid until the next line is yielded

	// Comment says that Text is a comment line. Comments are included because some hold entries.
	Comment bool

	// Orphan says that the line starts with white space, but there is no line before it to continue.
	Orphan bool
}

// LogicalLines reads r by the rules of postconf(5) and postmap(1) (readlline.c). Empty lines, lines of white space and
// comment lines are ignored, also between a line and its continuation. An error of r or a line that is too long ends
// the sequence.
func LogicalLines(r io.Reader) iter.Seq2[LogicalLine, error] {
	return func(yield func(LogicalLine, error) bool) {
		sc := bufio.NewScanner(r)
		sc.Buffer(nil, MaxLineLen)
		var last []byte // what the scanner has of the next line
		sc.Split(func(data []byte, atEOF bool) (int, []byte, error) {
			last = data
			return scanNewlines(data, atEOF)
		})
		var held []byte  // the current logical line
		first, n := 0, 0 // numbers of its first line, 0 if there is none, and of the line just read
		for sc.Scan() {
			n++
			raw := sc.Bytes()
			trimmed := skipBlanks(raw)
			switch {
			case len(trimmed) == 0:
			case trimmed[0] == '#':
				if !yield(LogicalLine{Line: n, Text: raw, Comment: true}, nil) {
					return
				}
			case len(trimmed) == len(raw): // starts a logical line
				if first > 0 && !yield(LogicalLine{Line: first, Text: held}, nil) {
					return
				}
				held, first = append(held[:0], raw...), n
			case first == 0:
				if !yield(LogicalLine{Line: n, Text: raw, Orphan: true}, nil) {
					return
				}
			case len(held)+len(raw) > MaxLineLen:
				yield(LogicalLine{}, Invalidf("line %d: entry %s is longer than %d bytes", first, firstWord(held), MaxLineLen))
				return
			default:
				held = append(held, raw...)
			}
		}
		if first > 0 && !yield(LogicalLine{Line: first, Text: held}, nil) {
			return
		}
		switch err := sc.Err(); {
		case err == bufio.ErrTooLong:
			yield(LogicalLine{}, Invalidf("line %d: entry %s is longer than %d bytes", n+1, firstWord(last), MaxLineLen))
		case errors.Is(err, ErrBadSource):
			yield(LogicalLine{}, err)
		case err != nil:
			yield(LogicalLine{}, fmt.Errorf("read line %d: %w", n+1, err))
		}
	}
}

// firstWord quotes the first word of a line for an error message.
func firstWord(line []byte) string {
	line = skipBlanks(line)
	end, _ := keyEnd(line)
	return quoteShort(line[:end])
}

// Blanks are the bytes that C's isspace accepts in the C locale.
const Blanks = " \t\n\v\f\r"

// IsBlank reports whether c is one of Blanks.
func IsBlank(c byte) bool { return c == ' ' || '\t' <= c && c <= '\r' }

// skipBlanks is bytes.TrimLeft with Blanks, which would build a set of them again for each line of a table.
func skipBlanks(text []byte) []byte {
	for len(text) > 0 && IsBlank(text[0]) {
		text = text[1:]
	}
	return text
}

func trimBlanks(text []byte) []byte {
	for len(text) > 0 && IsBlank(text[len(text)-1]) {
		text = text[:len(text)-1]
	}
	return skipBlanks(text)
}

// scanNewlines is bufio.ScanLines, except that a CR stays: Postfix counts it as white space.
func scanNewlines(data []byte, atEOF bool) (advance int, token []byte, err error) {
	if i := bytes.IndexByte(data, '\n'); i >= 0 {
		return i + 1, data[:i], nil
	}
	if atEOF && len(data) > 0 {
		return len(data), data, nil
	}
	return 0, nil, nil
}
