package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// otherClusterAfter is how long a member must seem to belong to another cluster before it is reported. A server that was
// removed while it was away needs some time to notice that.
const otherClusterAfter = 3 * time.Second

// A survey asks other agents for their status once a second. Gossip is not enough: it calls a killed agent alive for some seconds.
// The answers show:
//
//   - conflicts for which this node stops (conflicts.go);
//   - other clusters with the same secret, as when the old servers come back after a recovery;
//   - the leader's report about all members (health.go), or that the leader's port does not answer.
type survey struct {
	*nodeBase
	raft     *raftNode
	peers    *peers
	lookups  *lookupGuard
	leaving  atomic.Bool // Node.Leave is under way
	unlisted atomic.Bool // in the latest answers, the leader of this node's cluster does not list this node
	reporter string      // id of the leader that the latest answers have named; only run uses it

	copyAddress  atomic.Pointer[string] // where another agent with this node's server id may run; nil if nowhere
	silentLeader lasting                // id of the leader while that does not answer
	foreign      lasting                // ids of the members that belong to another cluster
}

// run returns when the node has ended.
func (s *survey) run() {
	for ; s.ctx.Err() == nil; sleep(s.ctx, time.Second) {
		leader := s.raft.leaderID()
		members := s.peers.count()
		answers := s.peers.askMembers(s.ctx, func(id string) bool { return s.shouldAsk(id, members) })
		if conflict := s.findConflict(answers); conflict != nil {
			s.stopNode(conflict)
			return
		}
		s.remember(leader, answers)
		if leader != s.id {
			s.storeReport(answers)
		}
		for _, warning := range s.warnings() { // a throttle drops repeated warnings
			s.logger.Warn(warning)
		}
		if s.raft.formed() && s.raft.leaderID() == "" && min(s.raft.sinceContact(), s.uptime()) > leaderWait {
			s.logger.Warn("no leader: lookups go on, changes wait until a majority of the voters runs and reaches each other")
		}
		if now, _, leadership := s.raft.leader(); now == leader && answers[leader].Servers != nil {
			sleep(leadership, time.Duration(members/25)*time.Second) // the report grows with the cluster, and all nodes fetch it
		}
	}
}

// shouldAsk reports whether a member may lead, or may be in conflict with this node. Not all nodes may ask all others: in a large
// cluster, the TLS handshakes alone would take all their time.
//
// A node without a leader searches for it. In a large cluster, it waits for an election first, and then asks about one random
// member, which names the leader. A new node searches only after a long wait, because the leader may know the reason.
// A node that cannot write searches too: its raft waits for the disk, and learns of no new leader.
func (s *survey) shouldAsk(id string, members int) bool {
	leader := s.raft.leaderID()
	small, chosen := members < largeCluster, rand.IntN(members) == 0
	sampled := small || chosen && min(s.raft.sinceContact(), s.uptime()) > silentAfter
	// A node that lags excludes the newest servers only because it does not know them yet.
	current := small || leader == "" && chosen || s.lookups.view.Load().isCurrent(s.lookups.now())
	m, _ := s.peers.members.Member(id)
	searches := s.raft.disk.err() != nil || leader == "" && (s.raft.formed() || m.Formed && s.uptime() > faultAfter)
	return id == leader || nameOf(id) == nameOf(s.id) || s.peers.excludes(id) && (m.Formed && current || leader == s.id) ||
		searches && (id == s.reporter || sampled)
}

// setCopyAddress is called when two agents may have the same server id. It must not block.
func (s *survey) setCopyAddress(id, address string) {
	if id == s.id && address != s.peers.port.Address() {
		s.copyAddress.Store(&address)
	}
}

// findConflict compares the claim of this node with the answers. It also asks the agent at copyAddress, once,
// and sets unlisted.
func (s *survey) findConflict(answers map[string]peerStatus) (conflict error) {
	unlisted := false
	compare := func(id, address string, a peerStatus) {
		own := ownClaim{claim: claim{id: s.id, uptime: s.uptime(), formed: s.raft.formed(), servers: s.raft.serverIDs()},
			leaving: s.leaving.Load(), neverReady: s.lookups.tables() == tablesIncomplete}
		own.cluster, own.led = *s.raft.disk.cluster.Load(), s.raft.leaderID() != ""
		other := claim{id, a.Cluster, address, a.Uptime, a.Formed, a.Led, len(a.Servers) > 0, a.Servers}
		conflict, unlisted = cmp.Or(conflict, own.conflictWith(other)), unlisted || own.isDisownedBy(other)
	}
	var a peerStatus
	if address := s.copyAddress.Swap(nil); address != nil && s.peers.ask(s.ctx, s.id, *address, askStatus, nil, &a) == nil &&
		a.Statement.Run != s.lookups.statement().Run { // a former address of this host may lead to this very node
		if compare(s.id, *address, a); conflict == nil { // then the other agent has to stop, and may not know of this one
			s.peers.ask(s.ctx, s.id, *address, askAddress, []byte(s.peers.port.Address()), nil)
		}
	}
	for id, a := range answers {
		compare(id, s.peers.address(id), a)
	}
	s.unlisted.Store(unlisted)
	return conflict
}

// stopNode stops this node because of a conflict.
func (s *survey) stopNode(conflict error) {
	switch {
	case errors.Is(conflict, errAdmissionLost), errors.Is(conflict, errRemoved) && s.cfg.Rejoin:
		reason := cmp.Or(errors.Unwrap(conflict), conflict) // without the advice
		if err := s.lookups.discardAndRestart(reason.Error()); err != nil {
			s.fail(err)
		}
		return
	case errors.Is(conflict, errRemoved):
		s.raft.disk.markLeft()
	}
	s.fail(fmt.Errorf("%w: %w", ErrRefused, conflict))
}

// remember updates silentLeader and foreign.
func (s *survey) remember(leader string, answers map[string]peerStatus) {
	var silent, foreign []string
	if _, answered := answers[leader]; !answered && leader != "" && leader != s.id {
		silent = []string{leader}
	}
	for id, a := range answers {
		if a.Excludes && s.peers.excludes(id) {
			foreign = append(foreign, id)
		}
	}
	s.silentLeader.set(silent)
	s.foreign.set(foreign)
}

// storeReport takes the report of the leader from the answers. If the leader does not answer, that is a fault too.
func (s *survey) storeReport(answers map[string]peerStatus) {
	found := report{AllWatched: s.report.Load().AllWatched, Silent: s.report.Load().Silent}
	for id, a := range answers {
		s.reporter = cmp.Or(a.Leader, s.reporter)
		if len(a.Servers) > 0 && !s.peers.excludes(id) {
			found, s.reporter = a.report, id
		}
	}
	if s.isLeaderSilent() {
		found.Faults, found.Silent = map[string]string{s.id: describeLeaderSilence(s.id)}, nil
	}
	s.report.Store(&found)
}

// isLeaderSilent reports whether the present leader's port has not answered for faultAfter.
func (s *survey) isLeaderSilent() bool {
	return slices.Contains(s.silentLeader.longerThan(faultAfter), s.raft.leaderID())
}

// foreignMembers returns the ids of the members of other clusters, sorted.
func (s *survey) foreignMembers() []string { return s.foreign.longerThan(otherClusterAfter) }

// warnings tells the operator what to do about other clusters, if there are any.
func (s *survey) warnings() []string {
	var names []string
	for _, id := range s.foreignMembers() {
		names = append(names, nameOf(id))
	}
	if names == nil {
		return nil
	}
	return []string{fmt.Sprintf("another cluster with this secret runs on %s and has tables of its own: decide which cluster has the "+
		"right ones; stop all agents of the other one, and start each once with: postraft agent --reset", strings.Join(names, ", "))}
}
