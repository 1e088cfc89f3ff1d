package maincf

// main.cf and master.cf consist of logical lines, as defined in postconf(5). This is one, with the four words "mynetworks", "=", "::1,"
// and "10.0.0.1":
//
//	mynetworks = ::1,
//	    # the office
//	    10.0.0.1
//
// Words are kept as positions in the text, so that an editor can replace one and leave every other byte as it is.

import (
	"fmt"
	"strings"

	"postraft/dict"
)

// An Error is a fault in a line of main.cf or master.cf. Its text never quotes a value, which may be a password.
type Error struct {
	File string
	Line int // the first line of the logical line
	Err  error
}

func (e *Error) Error() string {
	return fmt.Sprintf("%s:%d: %v", e.File, e.Line, e.Err)
}

func (e *Error) Unwrap() error {
	return e.Err
}

// A Span is the part of a text from one byte offset up to another.
type Span struct {
	From, To int
}

// Words are the positions of consecutive words, which white space and comment lines separate.
type Words []Span

// Extent returns the span from the first word to the last. There must be at least one.
func (w Words) Extent() Span {
	return Span{From: w[0].From, To: w[len(w)-1].To}
}

// In returns the words as a text has them.
func (w Words) In(text string) []string {
	var words []string
	for _, word := range w {
		words = append(words, text[word.From:word.To])
	}
	return words
}

// join returns the words with single blanks between them, as postconf(1) prints a value.
func (w Words) join(text string) string {
	return strings.Join(w.In(text), " ")
}

// between returns the parts of the words that lie between two offsets.
func (w Words) between(from, to int) Words {
	var parts Words
	for _, word := range w {
		part := Span{From: max(word.From, from), To: min(word.To, to)}
		if part.From < part.To {
			parts = append(parts, part)
		}
	}
	return parts
}

// A logicalLine has at least one word.
type logicalLine struct {
	number int // of its first physical line, from 1
	words  Words
}

// splitLines returns the logical lines of a text, and the number of a first line that Postfix ignores because it is indented and
// continues nothing, or 0 (readlline.c).
func splitLines(text string) (lines []logicalLine, orphan int) {
	number := 0
	offset := 0
	for physical := range strings.Lines(text) {
		words := splitWords(physical, offset)
		number++
		offset += len(physical)
		switch {
		case len(words) == 0 || text[words[0].From] == '#':
		case !dict.IsBlank(physical[0]):
			lines = append(lines, logicalLine{number: number, words: words})
		case len(lines) > 0:
			last := &lines[len(lines)-1]
			last.words = append(last.words, words...)
		case orphan == 0: // Further indented lines continue this one.
			orphan = number
		}
	}
	return lines, orphan
}

// splitWords returns the words of a physical line that starts at offset.
func splitWords(physical string, offset int) Words {
	var words Words
	end := 0
	for word := range strings.FieldsFuncSeq(physical, isBlank) {
		start := end + strings.Index(physical[end:], word)
		end = start + len(word)
		words = append(words, Span{From: offset + start, To: offset + end})
	}
	return words
}

// isBlank reports whether Postfix takes a character for white space. Unicode has more.
func isBlank(r rune) bool {
	return strings.ContainsRune(dict.Blanks, r)
}
