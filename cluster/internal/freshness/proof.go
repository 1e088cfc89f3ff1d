package freshness

import (
	"time"

	"postraft/cluster/internal/consensus"
)

// A Statement is what a server says about itself, so that the leader can make a proof for it.
type Statement struct {
	Run     uint64             // random number of this run of the node, whose clock began at 0; 0 means no statement
	Clock   time.Duration      // of the node
	Applied consensus.Position // an entry in the node's tables, which the leader's log must have
	Waits   bool               `json:",omitempty"` // the node has no proof that still counts
}

// A Proof says: "when your clock showed Clock, the commit index was at most Commit". It is raft's ReadIndex, sent unasked. A proof
// that arrives late is still true.
type Proof struct {
	Clock  time.Duration
	Commit uint64
}

// An Answer is the outcome of one request of the leader for the status of a server.
type Answer struct {
	Statement Statement // zero if the request has failed
	InTerm    bool      // the server is in the leader's term
	Asked     time.Time // when the leader sent the request
	Received  time.Time // when the request ended
}

// A Prover is the leader's state for the proofs of one server. The zero value is ready for the first answer.
type Prover struct {
	confirmed time.Time // when the leader sent the latest request that the server has answered in the leader's term
	toProve   Answer    // stays until it is proved, because newer answers would keep postponing the proof
	latest    Answer    // is proved next
}

// AddAnswer records an answer of the server. After a failed request or a restart of the server, the proof starts again.
func (p *Prover) AddAnswer(a Answer) {
	if a.InTerm {
		p.confirmed = a.Asked
	}
	p.latest = a
	if p.toProve.Statement.Run != a.Statement.Run {
		p.toProve = a
	}
}

// TakeConfirmed returns the statement for which the leader may now send a proof, because a majority of the voters has confirmed
// the leader since the statement arrived. Otherwise it returns the zero Statement.
func (p *Prover) TakeConfirmed(voters []Prover) Statement {
	hasConfirmed := func(voter Prover) bool { return voter.confirmed.After(p.toProve.Received) }
	if !consensus.IsMajority(voters, hasConfirmed) {
		return Statement{}
	}
	confirmed := p.toProve.Statement
	p.toProve = p.latest
	return confirmed
}

// IsServerWaiting reports whether the server has said in its latest answer that it has no proof that still counts.
func (p *Prover) IsServerWaiting() bool {
	return p.latest.Statement.Waits
}
