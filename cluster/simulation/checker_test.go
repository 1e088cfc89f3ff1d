package simulation

import (
	"errors"
	"slices"
	"time"

	"postraft/cluster"
	"postraft/cluster/internal/freshness"
	"postraft/cluster/nodestatus"
)

const (
	// staleLimit is how old an acknowledged write may be that a node with a leader lacks. A proof counts for 4 s, and a little
	// longer with a longer heartbeat timeout.
	staleLimit = 5500 * time.Millisecond

	// behindMargin is how much newer the tables of another node must be for a node without a leader to count as behind.
	behindMargin = 10 * time.Second

	// learnTime is how long a node may take to learn that it is behind, once another node could tell it. A node that has just
	// started gets no such time: it defers lookups meanwhile.
	learnTime = 8 * time.Second
)

// A checker checks the invariants at every tick, and tracks what the scenario needs to know about the cluster.
type checker struct {
	w       *world
	writer  *writer
	beganAt time.Time // when the table was created; zero before

	observed    map[string]*observation // by server id
	committed   []string                // the voters in the newest configuration that is known to be committed
	committedAt uint64                  // an index at which that configuration was in force
}

// An observation is what was last seen of a server.
type observation struct {
	status       nodestatus.Status
	has          int       // how many of the oldest acknowledged writes its tables contain
	couldLearnAt time.Time // since when a reachable node has had much newer tables; zero if none has
}

func newChecker(w *world) *checker {
	return &checker{w: w, writer: &writer{}, observed: map[string]*observation{}}
}

// begin starts the writes and the checks.
func (c *checker) begin() {
	c.beganAt = time.Now()
}

func (c *checker) check() {
	agents := c.w.running()
	for _, a := range agents {
		c.observe(a)
	}
	if c.beganAt.IsZero() {
		return
	}
	for _, a := range agents {
		c.checkOneCluster(a)
		c.checkLookup(a)
	}
	c.writer.writeIfDue(c.w)
}

// observe records the state of a running node, and checks that its tables have not gone back in time.
func (c *checker) observe(a *agent) {
	status := a.node.Status()
	o := c.observed[a.id]
	if o == nil {
		o = &observation{}
		c.observed[a.id] = o
	}
	if status.AppliedIndex < o.status.AppliedIndex {
		c.w.t.Fatalf("the tables of %s went back from index %d to %d", a, o.status.AppliedIndex, status.AppliedIndex)
	}
	o.status = status
	a.wasReady = a.wasReady || status.Ready
	if status.LastLogIndex == status.AppliedIndex && status.AppliedIndex > c.committedAt {
		c.committed = status.VoterIDs
		c.committedAt = status.AppliedIndex
	}
	entries, exists := a.node.FSM().State().Table(table)
	acks := c.writer.acknowledged()
	for exists && o.has < len(acks) {
		if _, found := entries.Get(acks[o.has].key); !found {
			break
		}
		o.has++
	}
}

// checkOneCluster fails if a node serves the empty tables of a second cluster.
func (c *checker) checkOneCluster(a *agent) {
	status := c.observed[a.id].status
	if status.Ready && status.Leader != "" && len(status.Tables) == 0 && time.Since(c.beganAt) > staleLimit {
		c.w.t.Fatalf("%s belongs to a second cluster, of %v", a, status.Voters)
	}
}

// checkLookup looks up the oldest acknowledged key that a node lacks. The node must defer that lookup unless it has no leader and
// no way to learn that it is behind. Postfix must get an answer in any case, and the node must know that it is stale.
func (c *checker) checkLookup(a *agent) {
	o := c.observed[a.id]
	acks := c.writer.acknowledged()
	if o.has == len(acks) {
		o.couldLearnAt = time.Time{}
		return
	}
	missing := acks[o.has]
	if _, isCutOff := a.node.Outage(); !isCutOff && time.Since(missing.at) > staleLimit {
		c.w.t.Fatalf("%s is not stale, but lacks %s, which was acknowledged %v ago", a, missing.key, time.Since(missing.at))
	}
	if err := a.node.CheckServingStale(table); errors.Is(err, freshness.ErrBehind) {
		c.w.t.Fatalf("%s does not answer Postfix from its earlier tables: %v", a, err)
	}
	if !c.reachesNodeAhead(a, missing.at.Add(behindMargin)) {
		o.couldLearnAt = time.Time{}
	} else if o.couldLearnAt.Before(a.startedAt) {
		o.couldLearnAt = time.Now()
	}
	if !answersNotFound(a.node, missing.key) {
		return
	}

	age := time.Since(missing.at)
	if o.status.Leader != "" && o.status.Disk == nil && age > staleLimit {
		c.w.t.Fatalf("%s has a leader, and answers \"not found\" for %s, which was acknowledged %v ago", a, missing.key, age)
	}
	if o.couldLearnAt.IsZero() {
		return
	}
	sinceStart := o.couldLearnAt.Sub(a.startedAt) <= tick
	if sinceStart || time.Since(o.couldLearnAt) > learnTime {
		c.w.t.Fatalf("%s answers \"not found\" for %s, which was acknowledged %v ago, although it reaches a node with newer tables",
			a, missing.key, age)
	}
}

// reachesNodeAhead reports whether a node is connected to one whose tables have a write that was acknowledged after a time.
func (c *checker) reachesNodeAhead(a *agent, after time.Time) bool {
	acks := c.writer.acknowledged()
	return slices.ContainsFunc(c.w.running(), func(other *agent) bool {
		has := c.observed[other.id].has
		return c.w.links.connects(a.ip, other.ip) && other.wasReady && has > 0 && acks[has-1].at.After(after)
	})
}

// answersNotFound looks a key up as package ops/tables does.
func answersNotFound(node *cluster.Node, key []byte) bool {
	if node.CheckServing(table) != nil {
		return false
	}
	_, found, err := node.FSM().State().Lookup(table, key)
	return err == nil && !found && node.CheckComplete() == nil
}

// configurations returns the voters of every configuration that is or may become the one in force.
func (c *checker) configurations() [][]string {
	all := [][]string{c.committed}
	for _, a := range c.w.agents {
		o := c.observed[a.id]
		if o != nil && o.status.LastLogIndex > c.committedAt {
			all = append(all, o.status.VoterIDs)
		}
	}
	return all
}

// isQuorum reports whether the agents are a majority of the voters, whichever configuration is in force.
func (c *checker) isQuorum(agents []*agent) bool {
	for _, voters := range c.configurations() {
		votes := 0
		for _, a := range agents {
			if slices.Contains(voters, a.id) {
				votes++
			}
		}
		if 2*votes <= len(voters) {
			return false
		}
	}
	return true
}

// hasConnectedQuorum reports whether a quorum is running on one side of the partition.
func (c *checker) hasConnectedQuorum() bool {
	sides := map[bool][]*agent{}
	for _, a := range c.w.running() {
		side := c.w.links.cutOff[a.ip]
		sides[side] = append(sides[side], a)
	}
	return c.isQuorum(sides[false]) || c.isQuorum(sides[true])
}

// awaitConvergence waits until every running node is ready and has every write that was acknowledged so far.
func (c *checker) awaitConvergence() {
	c.w.t.Helper()
	c.w.awaitWrite()
	written := len(c.writer.acknowledged())
	c.w.await("every node is ready and has every acknowledged write", func() bool {
		return !slices.ContainsFunc(c.w.running(), func(a *agent) bool {
			o := c.observed[a.id]
			return !a.isReady() || o == nil || o.has < written
		})
	})
}
