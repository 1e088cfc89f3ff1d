package screen

import (
	"bytes"
	"cmp"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Dash is printed in place of a missing value.
const Dash = "-"

// FormatField returns a key or value for a line of output. Text with control characters is quoted,
// so that it cannot be mistaken for the end of the field or line.
func FormatField(text []byte) string {
	if bytes.ContainsFunc(text, unicode.IsControl) {
		return strconv.Quote(string(text))
	}
	return string(text)
}

// FormatLastField is FormatField for the last field of a line, where a tab needs no quotes. Tabs
// are common in values that were continued on another line of the source text.
func FormatLastField(text []byte) string {
	needsQuotes := func(r rune) bool { return r != '\t' && unicode.IsControl(r) }
	if bytes.ContainsFunc(text, needsQuotes) {
		return strconv.Quote(string(text))
	}
	return string(text)
}

// OneLine replaces each run of ASCII control characters with a space, and drops those at the ends. It escapes the
// other control characters.
func OneLine(text string) string {
	isControl := func(r rune) bool { return r < ' ' || r == 0x7f }
	return EscapeControls(strings.Join(strings.FieldsFunc(text, isControl), " "))
}

// TextOrDash returns a text, or Dash if it is empty.
func TextOrDash(text string) string {
	return cmp.Or(text, Dash)
}

// TimeOrDash formats a time for a script, in UTC. It returns Dash for the zero time.
func TimeOrDash(t time.Time) string {
	if t.IsZero() {
		return Dash
	}
	return t.UTC().Format(time.RFC3339)
}

// FormatTime formats a time with FormatWhen if the results go to a person at a terminal, and otherwise with TimeOrDash.
func (s *Screen) FormatTime(t time.Time) string {
	if IsTerminal(s.Stdout) && !s.JSON {
		return FormatWhen(t, time.Now())
	}
	return TimeOrDash(t)
}

// FormatWhen formats a time for a person, in the time zone of now: "today 14:02", "30 Dec 09:15", or "30 Dec 2025" if it is so far from
// now that the year is in doubt.
func FormatWhen(t, now time.Time) string {
	const halfYear = 183 * 24 * time.Hour
	t = t.In(now.Location())
	switch {
	case t.IsZero():
		return Dash
	case t.Format(time.DateOnly) == now.Format(time.DateOnly):
		return t.Format("today 15:04")
	case t.Sub(now).Abs() < halfYear:
		return t.Format("2 Jan 15:04")
	default:
		return t.Format("2 Jan 2006")
	}
}

// IndexOrDash formats a raft index. It returns Dash for 0, which means that the index is not known.
func IndexOrDash(index uint64) string {
	if index == 0 {
		return Dash
	}
	return strconv.FormatUint(index, 10)
}

// GroupDigits formats a count for a person, as in "3,893".
func GroupDigits(count int) string {
	digits := strconv.Itoa(count)
	for position := len(digits) - 3; position > 0; position -= 3 {
		digits = digits[:position] + "," + digits[position:]
	}
	return digits
}
