package describe

// This file formats entries for the commands that print them: a value, its note and expiry, and who has changed it.

import (
	"bufio"
	"fmt"
	"time"

	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
)

// WriteKeyValue writes the line KEY<tab>VALUE.
func WriteKeyValue(out *bufio.Writer, key, value []byte) {
	out.WriteString(screen.FormatField(key))
	out.WriteByte('\t')
	out.WriteString(screen.FormatLastField(value))
	out.WriteByte('\n')
}

// valueOrDash formats a value, which is nil if there is no entry.
func valueOrDash(value []byte) string {
	if value == nil {
		return screen.Dash
	}
	return screen.FormatField(value)
}

// ItemOrDash formats the current value of an item with its details.
func ItemOrDash(item dict.Item) string {
	text := valueOrDash(item.Current().Value) + Details(item.Current().Note, item.Expires)
	if item.IsTemporary() && item.Permanent.Value != nil {
		text += " (then " + screen.FormatField(item.Permanent.Value) + ")"
	}
	return text
}

// Details returns what follows a value that has a note or an expiry, and otherwise "".
func Details(note string, expires time.Time) string {
	text := ""
	if note != "" {
		text += " (note: " + screen.FormatField([]byte(note)) + ")"
	}
	if !expires.IsZero() {
		text += " (until " + screen.TimeOrDash(expires) + ")"
	}
	return text
}

// Author names the node on which a change was made, and the token if one was used.
func Author(node, token string) string {
	if token != "" {
		return fmt.Sprintf("%s (%s)", node, token)
	}
	return screen.TextOrDash(node)
}

// ValueOr formats a value for the end of a line. It returns absent if the value is nil.
func ValueOr(value *string, absent string) string {
	if value == nil {
		return absent
	}
	return screen.FormatLastField([]byte(*value))
}
