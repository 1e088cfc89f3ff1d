package screen

// Keys, values and rules come from other people. A terminal would obey the control characters in them: it could hide a line,
// retitle its window, or fill the clipboard.

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"postraft/dict/tablefile"
)

// EscapeControls replaces the control characters of a text, except for tab and newline, with escapes that are also valid in a
// JSON string. Outside of UTF-8, the bytes 0x80 to 0x9f are control characters too.
func EscapeControls(text string) string {
	escaped := make([]byte, 0, len(text))
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && size == 1 && unicode.IsControl(rune(text[0])):
			escaped = fmt.Appendf(escaped, `\x%02x`, text[0])
		case r != '\t' && r != '\n' && unicode.IsControl(r):
			escaped = fmt.Appendf(escaped, `\u%04x`, r)
		default:
			escaped = append(escaped, text[:size]...)
		}
		text = text[size:]
	}
	return string(escaped)
}

// escapeBidi replaces the characters that change the direction of a text, with which an address could be made to read like another.
func escapeBidi(text string) string {
	var escaped strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if unicode.Is(unicode.Bidi_Control, r) {
			fmt.Fprintf(&escaped, `\u%04x`, r)
		} else {
			escaped.WriteString(text[:size])
		}
		text = text[size:]
	}
	return escaped.String()
}

// ShellWord quotes a text as one word for a shell. The escapes above would turn it into another word, so a text that a terminal cannot
// show is written with the shell's own escapes, as in $'a\011b'.
func ShellWord(text string) string {
	if utf8.ValidString(text) && escapeBidi(OneLine(text)) == text {
		return tablefile.ShellQuote(text)
	}
	var escaped strings.Builder
	for _, b := range []byte(text) {
		if b < ' ' || b > '~' || b == '\'' || b == '\\' {
			fmt.Fprintf(&escaped, `\%03o`, b)
		} else {
			escaped.WriteByte(b)
		}
	}
	return "$'" + escaped.String() + "'"
}

// ResultWriter returns the writer for results and previews. Only a terminal gets escapes, because an export must stay exact.
func ResultWriter(stdout io.Writer) io.Writer {
	if IsTerminal(stdout) {
		return &escapingWriter{out: stdout}
	}
	return stdout
}

// An escapingWriter applies EscapeControls and escapeBidi to everything that is written. It holds back a character that is split between two
// writes. All output ends with a newline, so nothing is left at the end.
type escapingWriter struct {
	out     io.Writer
	partial string
}

// Write implements io.Writer.
func (w *escapingWriter) Write(p []byte) (int, error) {
	text := w.partial + string(p)
	end := completeLength(text)
	w.partial = text[end:]
	if _, err := io.WriteString(w.out, escapeBidi(EscapeControls(text[:end]))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// completeLength returns the length of a text without the incomplete character at its end, if it has one.
func completeLength(text string) int {
	for start := max(0, len(text)-utf8.UTFMax+1); start < len(text); start++ {
		if !utf8.FullRuneInString(text[start:]) {
			return start
		}
	}
	return len(text)
}
