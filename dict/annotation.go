package dict

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"postraft/dict/internal/datetext"
)

// MaxNoteLen is the longest note of an entry in bytes. All nodes must use the same number.
const MaxNoteLen = 1000

// latestExpiry is the last second of the year 9999 in Unix time. RFC 3339 cannot express a later one.
const latestExpiry = 253402300799

// ErrExpired means that a requested expiry is not in the future.
var ErrExpired = errors.New("it is in the past")

// An Annotation is what a file says about a key besides its permanent value: either a note on that value, or a temporary value.
type Annotation struct {
	Key  []byte
	Note string

	// Value and Expires are set only for a temporary value, to which the note then belongs.
	Value   []byte
	Expires time.Time
}

// Apply returns the item with the annotation. A note without a value to belong to has no effect, and a temporary
// value without a note keeps that of the previous one.
func (a Annotation) Apply(item Item) Item {
	switch {
	case a.Value != nil:
		item.Temporary = Layer{Value: a.Value, Note: cmp.Or(a.Note, item.Temporary.Note)}
		item.Expires = a.Expires
	case item.Permanent.Value != nil:
		item.Permanent.Note = a.Note
	}
	return item
}

// Clone returns a copy that shares no memory with a.
func (a Annotation) Clone() Annotation {
	a.Key = bytes.Clone(a.Key)
	a.Value = bytes.Clone(a.Value)
	return a
}

// Size estimates the memory of the annotation in bytes.
func (a Annotation) Size() int {
	const overhead = 128
	return overhead + len(a.Key) + len(a.Note) + len(a.Value)
}

// Check returns an ErrBadSource unless a raft table can hold the annotation.
func (a Annotation) Check() error {
	if err := CheckEntry(a.Key, a.Value); err != nil {
		return err
	}
	if err := CheckNote(a.Note); err != nil {
		return err
	}
	if a.Value == nil {
		return nil
	}
	if seconds := a.Expires.Unix(); seconds <= 0 || seconds > latestExpiry {
		return Invalidf("the expiry must be between the years 1970 and 9999")
	}
	return CheckUseful(a.Key, a.Value)
}

// CleanNote returns a note as it is stored: on one line, with single spaces between its words, and in the Unicode
// form NFC, which keyboards produce and a search therefore has.
func CleanNote(text string) string {
	return strings.Join(strings.Fields(norm.NFC.String(text)), " ")
}

// CheckNote returns an ErrBadSource unless a text can be the note of an entry.
func CheckNote(note string) error {
	switch {
	case len(note) > MaxNoteLen:
		return Invalidf("the note has %d bytes, but at most %d are allowed", len(note), MaxNoteLen)
	case !utf8.ValidString(note):
		return Invalidf("the note is not UTF-8")
	case strings.ContainsFunc(note, unicode.IsControl):
		return Invalidf("the note has a control character")
	}
	return nil
}

// ParseExpiry returns the time at which a temporary entry ends, rounded up to a whole second. The text is a duration from now, a
// time, or a date, which includes that whole day. Without a zone, the location of now applies.
//
// If the time is not after now, the error is an ErrExpired.
func ParseExpiry(text string, now time.Time) (time.Time, error) {
	expires, err := parseTime(strings.TrimSpace(text), now)
	switch {
	case errors.Is(err, datetext.ErrAmbiguous):
		return time.Time{}, fmt.Errorf("expiry %.40q: %v; write it like 2030-01-31", text, err)
	case err != nil:
		return time.Time{}, fmt.Errorf("expiry %.40q: want a duration such as 1h or 7d, a date such as 2030-01-31, "+
			"or a time such as 2030-01-31T18:00:00Z", text)
	case !expires.After(now):
		return time.Time{}, fmt.Errorf("expiry %.40q: %w", text, ErrExpired)
	}
	seconds := expires.Add(time.Second - time.Nanosecond).Unix()
	return time.Unix(min(seconds, latestExpiry), 0).UTC(), nil
}

func parseTime(text string, now time.Time) (time.Time, error) {
	duration, err := ParseDuration(text)
	if err == nil && text != "off" {
		return now.Add(duration), nil
	}
	return datetext.Parse(text, datetext.Unknown, now.Location())
}
