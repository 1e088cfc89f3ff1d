package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"postraft/cluster/clustererr"
	"postraft/cluster/peer"
	"postraft/cluster/trust"
	"postraft/dict"
	"postraft/fsm"
)

// Config says what a node is. Open copies it.
type Config struct {
	Name    string // unique in the cluster
	DataDir string // created if it does not exist

	Bind      string // ADDR:PORT for raft and for requests of other nodes; port 0 chooses a free one
	Gossip    string // ADDR:PORT for memberlist, TCP and UDP; port 0 chooses a free one
	Advertise string // name or address by which other nodes reach Bind
	GossipIP  net.IP // by which other nodes reach Gossip

	Join            []string // gossip addresses, see gossip.Resolve; tried until there is a leader
	BootstrapExpect int      // form a cluster once this many nodes see each other; 0: never form one
	Nonvoter        bool     // this node must not vote
	Zone            string   // where this node is; the voters are spread over the zones
	Voters          int      // how many voters the leader tries to keep; 0 is 5

	// DeadAfter is how long a voter may be silent before a nonvoter is promoted in its place; 0 is ten minutes. StableFor
	// is how long a nonvoter must have been healthy before it may be promoted; 0 is five seconds.
	DeadAfter, StableFor time.Duration

	// RemoveAfter is how long a server may be silent before the leader removes it; 0 is for ever. With Rejoin, a node that finds
	// itself removed discards its data and joins again.
	RemoveAfter time.Duration
	Rejoin      bool

	Secrets      trust.Secrets // at least one
	Certificates trust.Files   // the operator's, if there are any

	WatchedFiles []WatchedFile // of this node; see Node.WatchedFiles

	LogFault     func() error  // for tests: called before each write of the log, which fails with its error; nil is none
	TermFault    func() error  // for tests: like LogFault, for the writes of raft's term and vote
	MaxStaleness time.Duration // lookups return ErrRetry after this long without contact to a leader; 0: never
	Version      string        // of the program, as Members reports it

	// WallClock reads the clock of the host; nil is time.Now. Tests use it to simulate a wrong clock.
	WallClock func() time.Time

	// Network opens the sockets of the node; nil is peer.SystemNetwork. Tests use it to simulate a network.
	Network peer.Network

	// Dial opens connections to the TCP ports of other nodes; nil is Network.Dial. Tests use it to cut connections.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	// MaxTableBytes limits the memory of the tables on this node, as fsm.State.Size counts it. The lowest limit of all voters
	// applies to the whole cluster. 0 means no limit.
	MaxTableBytes int64

	// CommandLevel is the highest level of commands that this node reports to support; 0 is fsm.Level. LevelOf returns the level of a
	// command; nil is fsm.CommandLevel. Tests set both to simulate nodes and commands of other levels.
	CommandLevel int
	LevelOf      func(command []byte) int

	// Lead is called each time this node becomes the leader, for work that only a leader may do. ctx ends with the
	// leadership, and Lead must return then. Nil means there is no such work.
	Lead func(ctx context.Context, n *Node)

	Answerers map[Topic]Answerer // for the questions of AskMembers
	Handlers  map[Topic]Handler  // for the questions of Ask

	// AwaitMirrors waits until the mirrors of this node have the changes up to index, which applied includes, or until ctx ends.
	// It returns how many still lack them. It may be nil.
	AwaitMirrors func(ctx context.Context, applied *fsm.State, index uint64) (behind int)

	// CheckEvery is how often the leader compares the table digests of all nodes; 0 is one minute.
	CheckEvery time.Duration

	// HeartbeatTimeout is how long a follower waits for the leader before it calls an election. 0 is 500 ms, which suits a
	// single site. Between sites, use at least three times the round-trip time.
	HeartbeatTimeout time.Duration

	Logger *slog.Logger
}

// noLeaderError returns an ErrNoLeader with its cause. The text says "try again later" only once, even if the cause is a dict.ErrRetry too.
func noLeaderError(cause error) error {
	if errors.Is(cause, dict.ErrRetry) && !errors.Is(cause, clustererr.ErrNoLeader) {
		return retryWithoutLeader{cause: cause}
	}
	return dict.WithKind(clustererr.ErrNoLeader, cause)
}

// A retryWithoutLeader is an ErrNoLeader whose cause is a dict.ErrRetry, such as ErrClosed.
type retryWithoutLeader struct {
	cause error
}

// Error implements error.
func (e retryWithoutLeader) Error() string {
	return "no leader: " + e.cause.Error()
}

// Unwrap makes the error match both ErrNoLeader and its cause.
func (e retryWithoutLeader) Unwrap() []error {
	return []error{clustererr.ErrNoLeader, e.cause}
}

// ErrClosed says that the node was closed. It wraps dict.ErrRetry.
var ErrClosed = fmt.Errorf("node is closed: %w", dict.ErrRetry)

// ErrRestart says that the node has ended because of a fault that a restart repairs. The caller should open it again.
var ErrRestart = errors.New("node must be restarted")

// setDefaults replaces zero values by their defaults and checks the others.
func (c *Config) setDefaults() error {
	if c.Name == "" || len(c.Name) > 64 || dict.CheckTableName(c.Name) != nil {
		return fmt.Errorf("node name %q: want 1 to 64 of A-Z a-z 0-9 . _ -: %w", c.Name, dict.ErrConfig)
	}
	if c.GossipIP == nil || c.GossipIP.IsUnspecified() {
		return fmt.Errorf("other nodes cannot reach %q: %w", c.Advertise, dict.ErrConfig)
	}
	c.Voters = cmp.Or(c.Voters, 5)
	c.DeadAfter = cmp.Or(c.DeadAfter, 10*time.Minute)
	c.DeadAfter = min(c.DeadAfter, cmp.Or(c.RemoveAfter, c.DeadAfter))
	c.CheckEvery = cmp.Or(c.CheckEvery, time.Minute)
	c.StableFor = cmp.Or(c.StableFor, 5*time.Second)
	c.HeartbeatTimeout = cmp.Or(c.HeartbeatTimeout, 500*time.Millisecond)
	c.CommandLevel = cmp.Or(c.CommandLevel, fsm.Level)
	if c.WallClock == nil {
		c.WallClock = time.Now
	}
	if c.LevelOf == nil {
		c.LevelOf = fsm.CommandLevel
	}
	return nil
}

// trustConfig returns what the node needs to prove that it is the server with this id.
func (c *Config) trustConfig(id string) trust.Config {
	return trust.Config{ID: id, Protocols: peer.Protocols(), Secrets: c.Secrets, Files: c.Certificates}
}

// leaderLease is how long a leader remains the leader without contact to a majority of the voters.
func (c *Config) leaderLease() time.Duration { return c.HeartbeatTimeout * 5 / 6 }
