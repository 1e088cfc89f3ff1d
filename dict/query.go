package dict

// This file has the arguments of a lookup in a raft table, which is a table that the cluster replicates.

// A Query is one lookup in a raft table.
type Query struct {
	Key   []byte // already case-folded
	Flags Flags  // only NoRegSub has an effect, and only on pattern tables

	// Budget limits the steps of pattern matching. math.MaxInt means no limit.
	Budget int

	// Clock decides whether a ban is overdue, in which case the lookup ignores the ban. It is read only if the key has a temporary value.
	// With nil, the lookup sees all temporary values.
	Clock Clock
}
