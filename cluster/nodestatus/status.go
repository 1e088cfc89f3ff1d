// Package nodestatus has the types in which a node reports its own state. They are apart from package cluster, which fills them in, so that
// a program can read a status without linking Raft.
package nodestatus

import (
	"fmt"
	"time"

	"postraft/fsm"
)

// Status is what a node reports about itself.
type Status struct {
	Name         string          `json:"name"`
	ID           string          `json:"id"`
	Version      string          `json:"version"` // of the program
	Address      string          `json:"address"`
	Gossip       string          `json:"gossip"`
	State        string          `json:"state"`  // leader, follower, candidate
	Role         string          `json:"role"`   // RoleVoter or RoleNonvoter; empty if the node is not a server of a cluster
	Leader       string          `json:"leader"` // name; empty when none is known
	Term         uint64          `json:"term"`
	AppliedIndex uint64          `json:"applied_index"` // index of the newest entry that the tables contain
	CommitIndex  uint64          `json:"commit_index"`  // index of the newest entry that this node knows to be committed
	Behind       uint64          `json:"behind"`        // how many known committed entries the tables do not contain
	LastLogIndex uint64          `json:"last_log_index"`
	Ready        bool            `json:"ready"`
	NotReady     string          `json:"not_ready,omitempty"` // why the node is not Ready; empty if it is
	Staleness    time.Duration   `json:"-"`                   // since contact with a leader, or since the start; 0 on the leader
	Tables       []fsm.TableInfo `json:"tables"`
	TableMemory  TableMemory     `json:"-"`
	TooSmall     []TableMemory   `json:"-"`        // of the nonvoters whose limit the tables exceed
	Warnings     []string        `json:"warnings"` // the packages below ops add more

	// Conditions is what the node's own Warnings were rendered from.
	Conditions []Condition `json:"-"`

	// Waiting says why the node has no cluster yet. It is zero if the node has one.
	Waiting Condition `json:"-"`

	// Notes are advice that needs no action. Unlike warnings, they fire no alert, and a healthy cluster may have some.
	Notes []string `json:"notes,omitempty"`

	Voters       []string `json:"voters"`        // names
	VotersWanted int      `json:"voters_wanted"` // how many voters the cluster keeps, at most the number of members that may vote
	Alive        []string `json:"alive"`         // names of the servers that are not known to be down
	Failed       []string `json:"failed"`        // names of the other servers
	VoterIDs     []string `json:"-"`             // server ids, in the order of Voters
	FailedIDs    []string `json:"-"`             // server ids, in the order of Failed
	GossipHealth int      `json:"-"`             // memberlist's health score of this node: 0 is healthy, 8 is the worst

	// Faults are what the leader has found wrong with members, by server id. FaultOf returns the parts of a sentence.
	Faults     map[string]string `json:"-"`
	FaultParts map[string]Fault  `json:"-"`

	// FailingDisks has the server ids whose fault is that they cannot write to their disks.
	FailingDisks []string `json:"-"`

	// LimitedRules are the pattern rules that have exceeded the work limit on this node.
	LimitedRules []fsm.LimitedRule `json:"-"`

	// Refusal is nil unless members refuse this node while no leader keeps it current.
	Refusal *Refusal `json:"-"`

	// ClockOffset is how far the clock of the host is ahead of the time on which the voters agree.
	ClockOffset time.Duration `json:"-"`

	// DivergedFiles are the snapshot files in which this node has saved tables that differed from the cluster's, the oldest first.
	DivergedFiles []string `json:"-"`

	Started   time.Time         `json:"-"`
	Discarded string            `json:"-"` // why the node discarded its data at the start; empty if it did not
	Rejoins   bool              `json:"-"` // the node has discarded its data, and waits for its old cluster
	Strangers Strangers         `json:"-"`
	Events    map[string]uint64 `json:"-"` // how often each event has happened since the start

	Disk        error         `json:"-"` // why this node cannot write; nil if it can
	DiskBusy    time.Duration `json:"-"` // how long the oldest unfinished write has taken so far
	DiskSlowest time.Duration `json:"-"` // duration of the slowest write in the last ten seconds
	Certificate time.Time     `json:"-"` // when the operator's certificate expires; zero if there is none
}

// Values of Status.Role.
const (
	RoleVoter    = "voter"
	RoleNonvoter = "nonvoter"
)

// FaultOf returns the parts of the sentence that Status.Faults has for a server.
func (s Status) FaultOf(id string) Fault {
	parts, hasParts := s.FaultParts[id]
	if !hasParts {
		return Fault{Text: s.Faults[id]} // Whoever has made this Status has set only the sentence.
	}
	return parts
}

// A Fault is something that is wrong with a member. The zero value means that nothing is.
type Fault struct {
	Text   string `json:"text"`             // the facts
	Advice string `json:"advice,omitempty"` // what an operator should do; may be empty
}

// String returns the text with its advice.
func (f Fault) String() string {
	if f.Advice == "" {
		return f.Text
	}
	return f.Text + "; " + f.Advice
}

// A Condition is something that is wrong with a node, its configuration or its cluster.
type Condition struct {
	Text   string // the facts
	Advice string // what an operator should do; may be empty

	DefersMail    bool // lookups fail, also for mail to existing recipients
	MayAffectMail bool // lookups may get wrong answers
	NeedsLeader   bool // it ends by itself when the node follows a leader again
}

// String returns the text with its advice.
func (c Condition) String() string {
	if c.Advice == "" {
		return c.Text
	}
	return c.Text + "; " + c.Advice
}

// TableMemory is how much memory the tables use, and how much they may use.
type TableMemory struct {
	Taken int64  // bytes in use, as fsm.State.Size counts them
	Limit int64  // bytes: the lowest MaxTableBytes of all voters that this node knows; 0 means no limit
	Node  string // name of the node with that limit
}

// String returns a clause about the tables, such as "they use 1.0 MB of memory, and ...".
func (m TableMemory) String() string {
	const mb = 1 << 20
	return fmt.Sprintf("they use %.1f MB of memory, and max_table_bytes on %s is %.1f MB", float64(m.Taken)/mb, m.Node,
		float64(m.Limit)/mb)
}

// A Refusal says that members are running, but that they and this node do not accept each other's secret or certificate.
type Refusal struct {
	By    []string // names of those members
	Cause error    // of the failed handshake with one of them

	// LockedOut says that this node seems to be the one in the wrong. It answers RETRY instead of "not found".
	LockedOut bool
}

// Strangers are refused connections and gossip messages whose sender could not prove that it belongs to the cluster.
type Strangers struct {
	Count uint64
	From  string    // origin of the last one: an IPv4 address or an IPv6 network
	Last  time.Time // when the last one came; zero if there was none
}
