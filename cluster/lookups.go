package cluster

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/freshness"
	"postraft/cluster/store"
	"postraft/dict/base/wait"
	"postraft/fsm"
)

// A lookupGuard keeps the view of a node (package freshness) up to date with the clock, with raft and with the leader's notices.
type lookupGuard struct {
	*nodeBase
	raft     *raftNode
	view     atomic.Pointer[freshness.View]
	received chan struct{} // closed when the tables have become freshness.Received

	expectsLeader atomic.Bool // this node has started, and the others have a leader that has not reached it yet (moved.go)

	saveDivergedOnce func() error // calls saveDiverged (discard.go); the leader repeats its request while that runs

	mu        sync.Mutex         // guards the fields below, and is held while view is replaced
	run       uint64             // random number of this run of the node; see freshness.Statement
	provedBy  string             // server id of the present leader, once that leader has sent a proof; else empty
	toCompare consensus.Position // the newest entry that was applied before raft started, or while provedBy was set
	ahead     time.Duration      // the agreed time minus this node's clock; 0 before the first notice
	hearsay   leaderHearsay      // see presumedLeader

	// ownTables are the tables without the entries of any leader that has yet to send a proof. Such a leader may have another history,
	// and Raft applies its entries before that is known.
	ownTables *fsm.State
}

// newLookupGuard must be called before raft is started.
func newLookupGuard(r *raftNode) *lookupGuard {
	g := &lookupGuard{nodeBase: r.nodeBase, raft: r, run: rand.Uint64() | 1, toCompare: r.lastApplied(), received: make(chan struct{})}
	g.ownTables = r.fsm.State()
	g.saveDivergedOnce = sync.OnceValue(g.saveDiverged)
	tables := freshness.Incomplete
	if r.disk.Dir.Has(store.ReadyMark) {
		tables = freshness.Received
		close(g.received)
	}
	g.view.Store(new(freshness.NewView(tables, 3*time.Second+2*g.cfg.HeartbeatTimeout)))
	return g
}

// now returns the present moment. A node with a full disk cannot catch up. So it counts as a node without a leader.
func (g *lookupGuard) now() freshness.Moment {
	hasLeader := g.raft.leaderID() != "" || g.expectsLeader.Load()
	diskFails := g.raft.disk.Err() != nil
	return freshness.Moment{
		Clock:     g.uptime(),
		Applied:   g.raft.fsm.State().Index,
		HasLeader: hasLeader && !diskFails,
		DiskFails: diskFails,
	}
}

// isCurrent reports whether a leader has just proved that the tables are current.
func (g *lookupGuard) isCurrent() bool {
	return g.view.Load().IsCurrent(g.now())
}

// wasCurrent reports whether the tables have been current at some time since the node was opened.
func (g *lookupGuard) wasCurrent() bool {
	return g.view.Load().CurrentAt() > 0
}

// isKnownBehind reports whether another node is known to have changes that the tables lack.
func (g *lookupGuard) isKnownBehind() bool {
	v := g.view.Load()
	return v.MayBeKnownBehind() && v.IsKnownBehind(g.now()) // The first test keeps the usual case cheap.
}

func (g *lookupGuard) tables() freshness.TablesState { return g.view.Load().Tables() }

func (g *lookupGuard) tickUntilEnd() {
	for ; g.ctx.Err() == nil; wait.Sleep(g.ctx, freshness.TickInterval) {
		g.tick()
	}
}

// tick replaces the view. Raft calls tick too, as soon as the leader changes.
func (g *lookupGuard) tick() {
	applied := g.raft.lastApplied() // read this before the leader: a later entry may come from a newer leader
	leader := g.raft.leaderID()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.provedBy != "" {
		g.ownTables = g.raft.fsm.State() // If the leader has just changed, raft is waiting for this call, and has none of its entries yet.
	}
	if leader != "" && leader == g.provedBy {
		g.toCompare = applied
	} else {
		g.provedBy = ""
	}
	before := g.view.Swap(new(g.view.Load().AfterTick(g.now())))
	if before.Tables() == freshness.Incomplete && g.tables() == freshness.Received {
		close(g.received)
	}
}

// statement returns what a leader needs to make a proof for this node.
func (g *lookupGuard) statement() freshness.Statement {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.uptime()
	return freshness.Statement{Run: g.run, Clock: now, Applied: g.toCompare, Waits: g.view.Load().NeedsProof(now)}
}

// isThisRun reports whether a number is that of this run of the node.
func (g *lookupGuard) isThisRun(run uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return run == g.run
}

// addProof adds the proof of a leader to the view, unless the proof is for another run of this node.
func (g *lookupGuard) addProof(leader string, run uint64, p freshness.Proof) {
	g.mu.Lock()
	if run == g.run {
		g.provedBy = leader
		g.view.Store(new(g.view.Load().AfterProof(p)))
	}
	g.mu.Unlock()
	g.tick()
}

// setLeaderTime finds out whether this machine was suspended. Its clock stands still then, so the agreed time is further ahead
// afterwards. If most voters have set their clocks forward, the node only waits for the next proof.
func (g *lookupGuard) setLeaderTime(wall time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	ahead := time.Duration(wall.UnixNano()) - g.uptime()
	if g.ahead != 0 && ahead > g.ahead+time.Second {
		g.view.Store(new(g.view.Load().AfterPause(g.now())))
	}
	g.ahead = max(ahead, g.ahead-100*time.Millisecond) // it falls slowly, because a notice may just have been late
}

// setWrong makes all lookups fail until the node ends.
func (g *lookupGuard) setWrong() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.view.Store(new(g.view.Load().AfterDivergence()))
}
