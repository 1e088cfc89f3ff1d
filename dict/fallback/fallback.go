// Package fallback answers lookups from a fallback copy: a raft table that describes a mysql:, pgsql: or ldap: table, for the times when
// its server fails. Package source fills the copy, and package proxy decides when to use it.
//
// A copy gives the answer that the server has given or would have given, or else an error. It never guesses. For example, the raft table
// fallback.alias.3f9c01 answers for mysql:/etc/postfix/alias.cf.
//
// Only this package and those that fill or check fallback copies call one just a "copy". Other things that hold the content of a table
// have names of their own:
//
//   - A source is a table outside the cluster that is imported whole, into an ordinary raft table.
//   - A mirror is a local file, such as hash:/etc/postfix/aliases, that the agent keeps equal to a raft table.
//   - The standby copy is the file with all raft tables from which the front end answers while the agent is down.
//   - A replica is a raft table whose source is a table of another cluster.
//   - A snapshot file is what "postraft snapshot save" writes.
package fallback

import (
	"fmt"
	"iter"
	"strings"
	"time"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/fallback/copytable"
	"postraft/dict/stale"
)

// The reasons for which a copy has no answer. All of them are a dict.ErrRetry.
var (
	errNotFilled  = fmt.Errorf("its fallback copy has not been filled for the query of this relay: %w", dict.ErrRetry)
	errUnknownKey = fmt.Errorf("its fallback copy has no answer for this key: %w", dict.ErrRetry)
	errDistrusted = fmt.Errorf("its fallback copy has differed from the server's answers on this relay: %w", dict.ErrRetry)
)

// NoAnswer is the value that the raft table of a copy has for a key whose answer is unknown.
const NoAnswer = copytable.WithdrawnValue

// IsFound reports whether a value in the raft table of a copy says that the server has found its key.
func IsFound(stored []byte) bool {
	return copytable.IsPositive(string(stored))
}

// A Copy describes the fallback copy of one Postfix table on one relay. It is plain data, so that the front end can use a stored one
// while the agent is down. The JSON names must therefore not change.
type Copy struct {
	Table      string `json:"table"`      // the raft table
	Definition string `json:"definition"` // the digest of the relay's query, which the table must have too
	Server     string `json:"server"`     // equal for the tables that are on the same hosts

	// IsDistrusted says that the relay keeps getting other answers from its server than the copy has, so the copy gives none.
	IsDistrusted bool `json:"distrusted,omitempty"`

	// IsShareable says that identical lookups may share an answer of the server, because the query only reads and returns no secret. It is
	// not stored, because the front end would not notice a change of the query.
	IsShareable bool `json:"-"`

	// IsEmptied says that the last sync has found the server's table without entries, as after a restore that has gone wrong. The server
	// then counts as failing. It is not stored.
	IsEmptied bool `json:"-"`

	idleCh chan *decoder // the decoders that are ready for another lookup; nil unless the Copy comes from WithCache
}

// An Answer is the result of a lookup that has not failed.
type Answer struct {
	Found bool
	Value string
}

// Agrees reports whether two answers are equal, apart from the order of their values.
func (a Answer) Agrees(other Answer) bool {
	first := copytable.Answer{Value: a.Value}
	return a.Found == other.Found && first.Agrees(copytable.Answer{Value: other.Value})
}

// Lookup returns the answer for a key, which the caller must fold if Postfix would. tables must not change during the call.
func (c Copy) Lookup(tables stale.Tables, key []byte) (Answer, error) {
	if c.IsDistrusted {
		return Answer{}, errDistrusted
	}
	opened := c.open(tables)
	defer c.release(opened)
	if !opened.content.HasDefinition(c.Definition) {
		return Answer{}, errNotFilled
	}
	answer := opened.content.Lookup(string(key))
	if opened.readErr != nil {
		return Answer{}, fmt.Errorf("its fallback copy cannot be read for this key: %w", opened.readErr)
	}
	if answer.Status == copytable.Unknown || !utf8.ValidString(answer.Value) {
		return Answer{}, errUnknownKey
	}
	return Answer{Found: answer.Status == copytable.Found, Value: answer.Value}, nil
}

// A State says how far a copy can replace its server.
type State struct {
	IsFinished bool   // the copy has been filled
	Incomplete string // why the copy answers only the keys that it has asked; empty if it answers others too

	// IsRefilling says that a finished copy lacks some answers until they have been looked up again, as after an upgrade of Postfix.
	IsRefilling bool
}

// State returns the state of the copy in one version of the raft tables. It is the zero value if the copy cannot be read.
func (c Copy) State(tables stale.Tables) State {
	opened := c.open(tables)
	defer c.release(opened)
	header := opened.content.Header()
	if opened.readErr != nil || header.Definition == "" || header.Definition != c.Definition {
		return State{}
	}
	return State{
		IsFinished:  header.Incomplete != copytable.Unfinished,
		Incomplete:  header.Incomplete,
		IsRefilling: header.Rule != nil && header.Rule.IsRefilling,
	}
}

// SampleNames returns some addresses and domains of the site. They come from the rows of the database, and not from the answers of the
// copy.
func (c Copy) SampleNames(tables stale.Tables) []string {
	return strings.Fields(c.report(tables).Sample)
}

// MaxAge returns how old an answer can be while the reader works, if it may depend on something that the reader cannot watch, such as the
// time. Otherwise it returns zero.
func (c Copy) MaxAge(tables stale.Tables) time.Duration {
	return c.report(tables).MaxAge
}

// report returns the zero value unless the copy has been filled for the query of this relay.
func (c Copy) report(tables stale.Tables) copytable.Report {
	opened := c.open(tables)
	defer c.release(opened)
	if !opened.content.HasDefinition(c.Definition) {
		return copytable.Report{}
	}
	return opened.content.Report()
}

// Copies are the fallback copies of a relay, by the maptype:mapname of their Postfix tables. They must not change once they are in use.
type Copies map[string]Copy

// Tables is one version of the raft tables. *fsm.State implements it.
type Tables interface {
	stale.Tables
	stale.Lister
}

// Resolving returns tables in which the raft table of each copy has the entries of its Postfix table. A stale.Rule can then consult it.
func (c Copies) Resolving(tables Tables) Tables {
	if len(c) == 0 {
		return tables
	}
	return resolvingTables{copies: c, tables: tables}
}

// StoredIn returns the copy that a raft table holds.
func (c Copies) StoredIn(table string) (found Copy, isCopy bool) {
	for _, candidate := range c {
		if candidate.Table == table {
			return candidate, true
		}
	}
	return Copy{}, false
}

type resolvingTables struct {
	copies Copies
	tables Tables
}

// Lookup implements stale.Tables.
func (r resolvingTables) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	c, isCopy := r.copies.StoredIn(table)
	if !isCopy {
		return r.tables.Lookup(table, key)
	}
	answer, err := c.Lookup(r.tables, key)
	return []byte(answer.Value), answer.Found, err
}

// Entries implements stale.Lister. For a copy, it yields the stored keys that have a value.
func (r resolvingTables) Entries(table string) iter.Seq2[[]byte, []byte] {
	if _, isCopy := r.copies.StoredIn(table); !isCopy {
		return r.tables.Entries(table)
	}
	return func(yield func(key, value []byte) bool) {
		for key, stored := range r.tables.Entries(table) {
			answer := copytable.Decode(string(stored))
			if answer.Status == copytable.Found && !yield(key, []byte(answer.Value)) {
				return
			}
		}
	}
}
