// Package copytable defines the entries of a fallback copy, and derives the answer for any key from them.
//
// A copy has the answers that a server has given to probes. A probe is a real key, or a template in which a marker stands for any word that
// the database does not contain. An entry is stored only if a more general one does not imply it:
//
//	{user}@{domain}       NOKEY
//	{user}@example.com    OK {user}@example.net
//	ann@example.com       OK ann@example.org
//
// Here bob@example.com finds bob@example.net, and bob@example.info is not found.
//
// Invariant: the answer is Unknown wherever the entries do not determine it. The format is stored in raft tables, so a change of its
// meaning must change Version.
package copytable

import (
	"slices"
	"strings"
)

// Version is a part of each Header.Definition, so that no release reads the entries of another format.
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

// The stored values are named after the replies of proxymap(8).
const (
	foundPrefix   = "OK "
	notFoundValue = "NOKEY"
	UnknownValue  = "RETRY"
)

// Encode returns the value that a table stores for an answer.
func (a Answer) Encode() string {
	switch a.Status {
	case Found:
		return foundPrefix + a.Value
	case NotFound:
		return notFoundValue
	default:
		return UnknownValue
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

// Agrees reports whether two answers are equal, apart from the order of their values. A server may vary that between lookups.
func (a Answer) Agrees(other Answer) bool {
	if a == other {
		return true
	}
	if a.Status != other.Status || len(a.Value) != len(other.Value) {
		return false
	}
	return slices.Equal(slices.Sorted(strings.SplitSeq(a.Value, ",")), slices.Sorted(strings.SplitSeq(other.Value, ",")))
}

// A Header says how to read the entries of a copy. Each field that is not empty is stored as an entry.
type Header struct {
	Definition string // the digest of the query; empty in a table that is not a copy
	Delimiters string // the characters at which the query separates an extension from a local part
	Wildcards  string // the characters that make the server treat a key as a pattern
	Incomplete string // why only stored keys have an answer; empty if templates apply
	ControlKey string // a key for which Postfix has to contact the server
	Witnesses  string // keys that have proved the templates wrong, separated by spaces
}

// Unfinished is the value of Header.Incomplete until the first pass over the keys has ended.
const Unfinished = "it is still being filled"

// The keys of the header. No lookup can find them, because keys with braces have no answer.
const (
	DefinitionKey = "{definition}" // also marks a table as a copy; see fallback.IsCopy
	delimitersKey = "{delimiters}"
	wildcardsKey  = "{wildcards}"
	incompleteKey = "{incomplete}"
	controlKey    = "{control}"
	witnessesKey  = "{witnesses}"
)

// Entries returns the stored form of a header.
func (h Header) Entries() map[string]string {
	return map[string]string{
		DefinitionKey: h.Definition,
		delimitersKey: h.Delimiters,
		wildcardsKey:  h.Wildcards,
		incompleteKey: h.Incomplete,
		controlKey:    h.ControlKey,
		witnessesKey:  h.Witnesses,
	}
}

// A Copy is one version of a fallback copy.
type Copy struct {
	Header

	// Get returns the stored value of a key, or "" if there is none.
	Get func(key string) string
}

// Open reads the header of a stored copy.
func Open(get func(key string) string) Copy {
	header := Header{
		Definition: get(DefinitionKey),
		Delimiters: get(delimitersKey),
		Wildcards:  get(wildcardsKey),
		Incomplete: get(incompleteKey),
		ControlKey: get(controlKey),
		Witnesses:  get(witnessesKey),
	}
	return Copy{Header: header, Get: get}
}
