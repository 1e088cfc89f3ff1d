// Package consensus has two definitions from the raft paper that several parts of a node share: the position of a log entry, and
// the majority of the voters.
package consensus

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
