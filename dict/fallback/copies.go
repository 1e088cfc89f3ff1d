package fallback

// The raft table of a fallback copy stores its answers encoded: "OK ann@example.net" for a value, and "NOKEY" for a key that was not
// found. This file hides the encoding from code that reads all raft tables alike.

import (
	"iter"

	"postraft/dict/fallback/copytable"
)

// NoAnswer is the encoded value for a key whose answer is unknown.
const NoAnswer = copytable.WithdrawnValue

// IsFound reports whether an encoded value says that the database server has found its key.
func IsFound(encoded []byte) bool {
	return copytable.IsPositive(string(encoded))
}

// Copies are the fallback copies of a relay, by the name of the Postfix table, such as mysql:/etc/postfix/alias.cf. The map must not
// change once it is in use.
type Copies map[string]Copy

// StoredIn returns the copy that a raft table stores.
func (c Copies) StoredIn(raftTable string) (found Copy, isCopy bool) {
	for _, candidate := range c {
		if candidate.RaftTable == raftTable {
			return candidate, true
		}
	}
	return Copy{}, false
}

// Tables is RaftTables that can also list the entries of a raft table. *fsm.State implements it.
type Tables interface {
	RaftTables
	Entries(raftTable string) iter.Seq2[[]byte, []byte]
}

// Resolving returns a view of the raft tables in which each copy is decoded, and so reads like its Postfix table.
func (c Copies) Resolving(raftTables Tables) Tables {
	if len(c) == 0 {
		return raftTables
	}
	return decodedTables{copies: c, encoded: raftTables}
}

type decodedTables struct {
	copies  Copies
	encoded Tables
}

// Lookup implements Tables.
func (d decodedTables) Lookup(raftTable string, key []byte) (value []byte, found bool, err error) {
	c, isCopy := d.copies.StoredIn(raftTable)
	if !isCopy {
		return d.encoded.Lookup(raftTable, key)
	}
	answer, err := c.Lookup(d.encoded, key)
	return []byte(answer.Value), answer.Found, err
}

// Entries implements Tables. For a copy, it yields only the keys that the database server has found.
func (d decodedTables) Entries(raftTable string) iter.Seq2[[]byte, []byte] {
	if _, isCopy := d.copies.StoredIn(raftTable); !isCopy {
		return d.encoded.Entries(raftTable)
	}
	return func(yield func(key, value []byte) bool) {
		for key, value := range d.encoded.Entries(raftTable) {
			answer := copytable.Decode(string(value))
			if answer.Status != copytable.Found {
				continue
			}
			if !yield(key, []byte(answer.Value)) {
				return
			}
		}
	}
}
