package load

// Nothing expires in a file, so a revert or a hand-back writes the end of a temporary entry into a comment above it:
//
//	# left in May; temporary until 2027-04-05 14:32 UTC; delete it then
//	bob@example.com   ann@example.com
//
// A later migration or revert recognizes the entry by that comment. Its wording is thus a stored format, and must not change.

import (
	"regexp"
	"strings"

	"postraft/fsm/packed"
)

var temporaryComment = regexp.MustCompile(`temporary until \d{4}-\d\d-\d\d \d\d:\d\d \S+; delete it then$`)

// TemporaryComment returns the comment for a temporary entry. note may be empty, and end has the form "2027-04-05 14:32 UTC".
func TemporaryComment(note, end string) string {
	comment := "temporary until " + end + "; delete it then"
	if note == "" {
		return comment
	}
	return note + "; " + comment
}

// IsTemporaryComment reports whether a comment ends with a result of TemporaryComment.
func IsTemporaryComment(comment string) bool {
	return temporaryComment.MatchString(strings.TrimSpace(comment))
}

// A KeptEntry is a temporary entry that a file gets, because Postfix would reject an address without it.
type KeptEntry struct {
	Key   string
	Value []byte
	Note  string // may be empty
	End   string // as for TemporaryComment
}

// WithKeptEntries returns the permanent entries of a table together with the kept ones, which take precedence.
func WithKeptEntries(permanent *packed.Table, kept []KeptEntry) *packed.Table {
	if len(kept) == 0 {
		return permanent
	}
	editor := permanent.Edit()
	for _, entry := range kept {
		editor.Put([]byte(entry.Key), entry.Value)
	}
	return editor.Table()
}
