// Package membership decides how the leader changes the raft configuration: which member it admits, and which server it promotes,
// demotes, removes or gives another address.
//
// The leader describes the cluster in a View, and gets at most one Change. It commits that change, and then asks again. The rules
// read no clock and send no request of their own.
//
// A member is a node that gossip knows, and a server is a node in the raft configuration.
package membership

import (
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/gossip"
)

// A View is all that the rules know about a cluster.
type View struct {
	Leader  string                   // server id of this node
	Servers []raft.Server            // of the newest configuration
	Alive   map[string]gossip.Member // by id, as gossip reports it; not verified
	Health  func(id string) Health
	Zone    func(id string) string

	WantedVoters int           // see VotersForZones
	DeadAfter    time.Duration // a voter that is unreachable for this long may be replaced
	RemoveAfter  time.Duration // a nonvoter that is unreachable for this long is removed; 0 is never
	TableSize    int64         // in bytes; a nonvoter with a lower limit is not promoted, because the limits of voters apply to all
}

// Health is what the leader has learned from its requests to a server.
type Health struct {
	Reachable      bool          // the server answers, or did a moment ago
	UnreachableFor time.Duration // 0 if the server is reachable, or has not been asked yet
	LastAnswer     time.Time
	Stable         bool // the server has been healthy for long enough to be promoted
	Diverged       bool // its tables differ from those of the majority
	Leaving        bool
	AppliedIndex   uint64
}

// A Change is one change of the raft configuration. The zero value is no change.
type Change struct {
	Kind    Kind
	ID      string // of the server
	Address string // only for AddNonvoter, Move and Vacate
	Reason  string // for the log
	Event   string // to count when the change is committed; may be empty
}

// A Kind says what a Change does. Its value is the message for the log.
type Kind string

// These are the kinds of changes.
const (
	None        Kind = ""
	AddNonvoter Kind = "member added as a non-voter"
	Move        Kind = "member address changed"
	Vacate      Kind = "member address was reassigned"
	Promote     Kind = "member promoted to voter"
	Demote      Kind = "voter demoted to non-voter"
	Remove      Kind = "member removed"
)
