// Package consensus has the definitions from the raft paper that several parts of a node share: the position of a log entry, the
// voters, and their majority.
package consensus

import "github.com/hashicorp/raft"

// A Position identifies an entry of the log. Nodes exchange it as JSON, so the names of its fields must not change.
type Position struct {
	Index, Term uint64
	Checksum    []byte `json:",omitempty"` // only if it is known
}

// IsNewerThan compares the last entries of two logs (raft paper, section 5.4.1).
func (p Position) IsNewerThan(other Position) bool {
	if p.Term != other.Term {
		return p.Term > other.Term
	}
	return p.Index > other.Index
}

// Voters returns the ids of the servers that vote, in the order of the configuration.
func Voters(servers []raft.Server) (ids []string) {
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// IsMajority reports whether a condition holds for more than half of the voters.
func IsMajority[T any](voters []T, holds func(T) bool) bool {
	count := 0
	for _, voter := range voters {
		if holds(voter) {
			count++
		}
	}
	return count > len(voters)/2
}
