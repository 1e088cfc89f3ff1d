package queryshape

// Postfix replaces the placeholders in a query with the lookup key or a part of it. For ann@example.com, %s becomes the whole key, %u
// becomes "ann", %d becomes "example.com", and %1 becomes "com". The analysis replaces each placeholder with a mark instead: one control
// character that survives parsing, and that no real query contains.

import (
	"fmt"
	"regexp"
	"strings"
)

// The marks of the placeholders.
const (
	wholeKeyMark  = "\x01" // %s
	localPartMark = "\x02" // %u
	domainMark    = "\x03" // %d
	labelMark     = "\x04" // %1 to %9

	keyMarks = wholeKeyMark + localPartMark + domainMark + labelMark
)

var placeholder = regexp.MustCompile(`%.`)

// markKey replaces each placeholder with its mark, and "%%" with "%".
func markKey(text string) string {
	return placeholder.ReplaceAllStringFunc(text, func(match string) string {
		switch strings.ToLower(match) {
		case "%%":
			return "%"
		case "%s":
			return wholeKeyMark
		case "%u":
			return localPartMark
		case "%d":
			return domainMark
		default:
			return labelMark
		}
	})
}

func hasKeyMark(marked string) bool {
	return strings.ContainsAny(marked, keyMarks)
}

func countKeyMarks(marked string) int {
	count := 0
	for _, mark := range keyMarks {
		count += strings.Count(marked, string(mark))
	}
	return count
}

// HasKey reports whether a text has a placeholder for the key or a part of it.
func HasKey(text string) bool {
	return hasKeyMark(markKey(text))
}

// CheckWholeKey returns an error if a query or a filter uses a part of the key. The keys of such a query cannot be listed.
func CheckWholeKey(query string) error {
	for _, match := range placeholder.FindAllString(query, -1) {
		if match != "%%" && match != "%s" && match != "%S" {
			return fmt.Errorf("its query has %s, a part of the key", match)
		}
	}
	return nil
}
