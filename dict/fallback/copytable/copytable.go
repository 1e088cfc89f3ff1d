// Package copytable defines the entries of a fallback copy, and derives the answer for any key from them.
//
// A copy has the answers that a server has given to probes. A probe is a real key, or a template in which a marker stands for any part that
// the database does not contain. A lookup takes three steps:
//
//  1. It replaces each part of the key that has a word which no row has (rule.go). zoe@example.com becomes {user}@example.com.
//  2. It computes the stamp of that probe, a digest of the rows that can affect its answer (words.go).
//  3. It looks for a proof that the probe was asked while the rows had that stamp. Without one, the answer is unknown.
//
// So a key that nobody has thought of asking gets no answer, and a changed row withdraws the answers that it could affect just by changing
// their stamps. The raft table has these entries:
//
//	{definition}, {rule}, ...   the Header
//	{words}3fa                  a part of the set of words, each with the digest of its rows
//	{proofs}3fa                 a part of the set of proofs
//	ann@example.com             OK ann@example.org
//	{user}@example.com          OK {user}@example.net
//
// A probe that has a proof but no entry was not found. withoutrule.go reads the stored format that has neither words nor proofs.
package copytable

import (
	"encoding/json"
	"slices"
	"strings"
	"time"
)

// Version is a part of each Header.QueryDigest. A release that changes the meaning of existing entries must change it.
const Version = "1"

// A Status is one of the three outcomes of a lookup.
type Status int

// The statuses.
const (
	Unknown Status = iota
	NotFound
	Found
)

// An Answer is the outcome of a lookup. The zero value is unknown.
type Answer struct {
	Status Status
	Value  string // only if Status is Found
}

// The values of the entries.
const (
	foundPrefix   = "OK "
	notFoundValue = "NOKEY"
	unknownValue  = "UNKNOWN" // the server's answer is a secret or an error

	// WithdrawnValue marks a key whose answer is known to be outdated. It has no proof, so the reader asks for the key again.
	WithdrawnValue = "RETRY"
)

// Encode returns the value that a table stores for an answer.
func (a Answer) Encode() string {
	switch a.Status {
	case Found:
		return foundPrefix + a.Value
	case NotFound:
		return notFoundValue
	default:
		return unknownValue
	}
}

// Decode is the inverse of Answer.Encode. Any other text is unknown.
func Decode(stored string) Answer {
	if value, isFound := strings.CutPrefix(stored, foundPrefix); isFound {
		return Answer{Status: Found, Value: value}
	}
	if stored == notFoundValue {
		return Answer{Status: NotFound}
	}
	return Answer{}
}

// IsPositive reports whether a stored value says that the server has something for a key, even if the copy does not know what.
func IsPositive(stored string) bool {
	return strings.HasPrefix(stored, foundPrefix) || stored == unknownValue
}

// Agrees reports whether two answers are equal, apart from the order of their values. A server may vary that between lookups.
func (a Answer) Agrees(other Answer) bool {
	return a.Status == other.Status && SameValues(a.Value, other.Value)
}

// SameValues reports whether two comma-separated lists have the same values, in any order.
func SameValues(a, b string) bool {
	if a == b {
		return true
	}
	if len(a) != len(b) {
		return false
	}
	return slices.Equal(slices.Sorted(strings.SplitSeq(a, ",")), slices.Sorted(strings.SplitSeq(b, ",")))
}

// A Header says how to read the entries of a copy.
type Header struct {
	QueryDigest string // empty in a table that is not a copy
	Rule        *Rule  // nil if none is stored; see withoutrule.go
	Incomplete  string // Unfinished, or else Rule.Doubt
	ControlKey  string // a key for which Postfix has to contact the server
	Witnesses   string // keys that have proved the templates wrong, separated by spaces
}

// Unfinished is the value of Header.Incomplete until all probes have been asked once.
const Unfinished = "it is still being filled"

// The keys of the header. No lookup can find them, because keys with braces have no answer.
const (
	QueryDigestKey  = "{definition}" // also marks a table as a copy; see fallback.IsCopy
	ruleKey         = "{rule}"
	incompleteKey   = "{incomplete}"
	controlEntryKey = "{control}"
	witnessesKey    = "{witnesses}"
	sampleKey       = "{sample}"
	maxAgeKey       = "{max-age}"
)

// Entries returns the stored form of a header, which must have a Rule. An empty value means that there is no such entry.
func (h Header) Entries() map[string]string {
	rule, _ := json.Marshal(h.Rule) // It cannot fail for this type.
	return map[string]string{
		QueryDigestKey:  h.QueryDigest,
		ruleKey:         string(rule),
		incompleteKey:   h.Incomplete,
		controlEntryKey: h.ControlKey,
		witnessesKey:    h.Witnesses,
	}
}

// IsProbe reports whether the key of an entry is a probe, rather than a part of the header or of a set.
func IsProbe(key string) bool {
	return !strings.HasPrefix(key, "{") || strings.HasPrefix(key, AnyUser)
}

// A Report has what a copy says about itself. A lookup does not need that.
type Report struct {
	Sample string // some addresses and domains from the rows, for tests of the copy, separated by spaces

	// MaxAge is how old an answer can be, if it may depend on more than the rows that the reader watches. Otherwise it is zero.
	MaxAge time.Duration
}

// Entries returns the stored form of a report. An empty value means that there is no such entry.
func (r Report) Entries() map[string]string {
	entries := map[string]string{sampleKey: r.Sample, maxAgeKey: ""}
	if r.MaxAge > 0 {
		entries[maxAgeKey] = r.MaxAge.String()
	}
	return entries
}
