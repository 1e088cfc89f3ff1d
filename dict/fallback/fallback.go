// Package fallback answers Postfix's lookups while an SQL or LDAP server is down.
//
// It deals with two kinds of table:
//
//   - A Postfix table, such as mysql:/etc/postfix/alias.cf, sends each lookup as a query to a database server.
//   - A raft table, such as fallback.alias.3f9c01, is a set of keys and values that Raft replicates to every mail relay.
//
// A fallback copy is a raft table that stores the answers of one Postfix table. One relay, called the reader, fills the copy: it polls
// the database, and repeats the query for each key whose rows have changed. Every relay can then use the copy.
//
// A copy never guesses, because a wrong "not found" would bounce mail. For example:
//
//	key               what the copy knows              result of Lookup
//	ann@example.com   the server returned a value      Answer{Found: true, Value: "ann@example.net"}
//	zoe@example.com   the server has no matching row   Answer{Found: false}
//	bob@example.com   nothing yet, as his row is new   dict.ErrRetry, so Postfix defers the mail
//
// Package copytable defines the stored format, package source contains the reader, and package proxy decides when to use a copy.
package fallback

import (
	"fmt"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/fallback/copytable"
)

// The reasons why a copy has no answer. In each text, "its" refers to the Postfix table.
var (
	errNotFilled  = fmt.Errorf("its fallback copy has not been filled for the query of this relay: %w", dict.ErrRetry)
	errUnknownKey = fmt.Errorf("its fallback copy has no answer for this key: %w", dict.ErrRetry)
	errDistrusted = fmt.Errorf("its fallback copy has differed from the server's answers on this relay: %w", dict.ErrRetry)
)

// A Copy describes the fallback copy of one Postfix table, as one relay sees it. It is saved to disk, so the JSON names must not change.
type Copy struct {
	// RaftTable is the name of the raft table that stores the answers.
	RaftTable string `json:"table"`

	// QueryDigest is a hash of the query in this relay's .cf file. The raft table stores the hash of the query that has filled it.
	// If the two differ, the stored answers are not valid on this relay.
	QueryDigest string `json:"definition"`

	// Server identifies the database server. Postfix tables that use the same hosts have the same value.
	Server string `json:"server"`

	// IsDistrusted is set if this relay has repeatedly got different answers from the server and from the copy. Every Lookup then fails.
	IsDistrusted bool `json:"distrusted,omitempty"`

	// IsShareable is set if the query only reads and returns no password, so that identical lookups may share one answer of the server.
	// It is not saved, because somebody may edit the query afterwards.
	IsShareable bool `json:"-"`

	// IsEmptied is set if the database has lost all entries of the Postfix table, for example in a failed restore. The server then counts
	// as down.
	IsEmptied bool `json:"-"`

	idleDecodersCh chan *decoder // a pool of decoders to reuse; nil unless WithCache has returned the Copy
}

// RaftTables is an immutable version of all raft tables.
type RaftTables interface {
	Lookup(raftTable string, key []byte) (value []byte, found bool, err error)
}

// An Answer is the result of a successful lookup.
type Answer struct {
	Found bool
	Value string // a comma-separated list if the query has returned several rows
}

// Agrees reports whether two answers are equal, ignoring the order of the list: "a,b" agrees with "b,a".
func (a Answer) Agrees(other Answer) bool {
	return a.Found == other.Found && copytable.SameValues(a.Value, other.Value)
}

// Lookup returns the answer that the database server would give for a key. It does not convert the key to lower case.
func (c Copy) Lookup(raftTables RaftTables, key []byte) (Answer, error) {
	if c.IsDistrusted {
		return Answer{}, errDistrusted
	}

	decoder := c.acquireDecoder(raftTables)
	defer c.releaseDecoder(decoder)
	if !decoder.hasQueryDigest(c.QueryDigest) {
		return Answer{}, errNotFilled
	}
	stored, err := decoder.lookup(key)
	if err != nil {
		return Answer{}, fmt.Errorf("its fallback copy cannot be read for this key: %w", err)
	}
	if stored.Status == copytable.Unknown || !utf8.ValidString(stored.Value) {
		return Answer{}, errUnknownKey
	}
	return Answer{Found: stored.Status == copytable.Found, Value: stored.Value}, nil
}
