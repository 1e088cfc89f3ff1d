package cli

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"

	"postraft/dict"
	"postraft/fsm"
)

// dash is printed in place of a missing value.
const dash = "-"

// formatField returns a key or value for a line of output. Text with control characters is quoted,
// so that it cannot be mistaken for the end of the field or line.
func formatField(text []byte) string {
	if bytes.ContainsFunc(text, unicode.IsControl) {
		return strconv.Quote(string(text))
	}
	return string(text)
}

// formatLastField is formatField for the last field of a line, where a tab needs no quotes. Tabs
// are common in values that were continued on another line of the source text.
func formatLastField(text []byte) string {
	needsQuotes := func(r rune) bool { return r != '\t' && unicode.IsControl(r) }
	if bytes.ContainsFunc(text, needsQuotes) {
		return strconv.Quote(string(text))
	}
	return string(text)
}

// oneLine replaces each run of ASCII control characters with a space, and drops those at the ends. It escapes the
// other control characters.
func oneLine(text string) string {
	isControl := func(r rune) bool { return r < ' ' || r == 0x7f }
	return escapeControls(strings.Join(strings.FieldsFunc(text, isControl), " "))
}

func textOrDash(text string) string {
	if text == "" {
		return dash
	}
	return text
}

// valueOrDash formats a value, which is nil if there is no entry.
func valueOrDash(value []byte) string {
	if value == nil {
		return dash
	}
	return formatField(value)
}

// itemOrDash formats the current value of an item with its details.
func itemOrDash(item dict.Item) string {
	text := valueOrDash(item.Current().Value) + formatDetails(item.Current().Note, item.Expires)
	if item.IsTemporary() && item.Permanent.Value != nil {
		text += " (then " + formatField(item.Permanent.Value) + ")"
	}
	return text
}

// formatDetails returns what follows a value that has a note or an expiry, and otherwise "".
func formatDetails(note string, expires time.Time) string {
	text := ""
	if note != "" {
		text += " (note: " + formatField([]byte(note)) + ")"
	}
	if !expires.IsZero() {
		text += " (until " + timeOrDash(expires) + ")"
	}
	return text
}

func timeOrDash(t time.Time) string {
	if t.IsZero() {
		return dash
	}
	return t.UTC().Format(time.RFC3339)
}

// formatWhen formats a time for a person, in the time zone of now: "today 14:02", "30 Dec 09:15", or "30 Dec 2025" if it is so far from
// now that the year is in doubt.
func formatWhen(t, now time.Time) string {
	const halfYear = 183 * 24 * time.Hour
	t = t.In(now.Location())
	switch {
	case t.IsZero():
		return dash
	case t.Format(time.DateOnly) == now.Format(time.DateOnly):
		return t.Format("today 15:04")
	case t.Sub(now).Abs() < halfYear:
		return t.Format("2 Jan 15:04")
	default:
		return t.Format("2 Jan 2006")
	}
}

func indexOrDash(index uint64) string {
	if index == 0 {
		return dash
	}
	return strconv.FormatUint(index, 10)
}

// formatAuthor names the node on which a change was made, and the token if one was used.
func formatAuthor(node, token string) string {
	if token != "" {
		return fmt.Sprintf("%s (%s)", node, token)
	}
	return textOrDash(node)
}

// tablesGrid lists tables with their sizes and digests.
func tablesGrid(tables []fsm.TableInfo) *grid {
	g := newGrid("TABLE", "TYPE", "ENTRIES", "BYTES", "VERSION", "DIGEST")
	for _, table := range tables {
		g.add(table.Name, table.Type, table.Entries, table.Bytes, table.Version, table.Digest)
	}
	return g
}

// groupDigits formats a count for a person, as in "3,893".
func groupDigits(count int) string {
	digits := strconv.Itoa(count)
	for position := len(digits) - 3; position > 0; position -= 3 {
		digits = digits[:position] + "," + digits[position:]
	}
	return digits
}

// entryCounts says what a change has done to the entries of a table.
type entryCounts struct {
	added   int
	changed int
	removed int
}

// String returns a text such as "2 added, 1 removed".
func (c entryCounts) String() string {
	var parts []string
	if c.added > 0 {
		parts = append(parts, groupDigits(c.added)+" added")
	}
	if c.changed > 0 {
		parts = append(parts, groupDigits(c.changed)+" changed")
	}
	if c.removed > 0 {
		parts = append(parts, groupDigits(c.removed)+" removed")
	}
	return cmp.Or(strings.Join(parts, ", "), "no value changed")
}
