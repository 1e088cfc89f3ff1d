package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"postraft/cluster/clustererr"
	"postraft/cluster/internal/freshness"
	"postraft/cluster/nodestatus"
	"postraft/dict"
	"postraft/dict/base/wait"
)

// otherClusterAfter is how long a member must seem to belong to another cluster before it is reported. A server that was
// removed while it was down needs some time to notice that.
const otherClusterAfter = 3 * time.Second

// A survey asks other agents for their status once a second. Gossip is not enough: it calls a killed agent alive for some seconds.
// The answers show:
//
//   - conflicts for which this node stops (conflict.go);
//   - other clusters with the same secret, as when the old servers come back after a recovery;
//   - the leader's report about all members (faults.go), or that the leader's port does not answer;
//   - whether this node is behind (progress.go), or locked out (refusal.go).
type survey struct {
	*nodeBase
	raft     *raftNode
	peers    *peers
	lookups  *lookupGuard
	leaving  atomic.Bool // Node.Leave is under way
	unlisted atomic.Bool // in the latest answers, the leader of this node's cluster does not list this node
	reporter string      // id of the leader that the latest answers have named; only run uses it

	cloneAddress atomic.Pointer[string]             // where another agent with this node's server id may run; nil if nowhere
	leaderFault  atomic.Pointer[leaderFault]        // nil if the latest request to the leader was answered
	refusal      atomic.Pointer[nodestatus.Refusal] // nil if no member has refused this node in the latest round
	silentLeader lasting                            // id of the leader while that does not answer
	foreign      lasting                            // ids of the members that belong to another cluster

	ownInventory     func() Inventory
	foreignInventory atomic.Pointer[Inventory] // the largest among those members; nil if one of them does not tell
}

// A leaderFault says why this node gets no answers from a leader.
type leaderFault struct {
	leader      string // server id
	description nodestatus.Fault
}

// run returns when the node has ended.
func (s *survey) run() {
	for ; s.ctx.Err() == nil; wait.Sleep(s.ctx, time.Second) {
		leader := s.lookups.presumedLeader()
		members := s.peers.count()
		results := s.peers.askMembers(s.ctx, func(id string) bool { return id == leader || s.shouldAsk(id, members) })
		answers := answered(results)
		if reason := s.findConflict(answers); reason != nil {
			s.stopNode(reason)
			return
		}
		for _, a := range answers {
			s.lookups.addProgress(a.Progress)
		}
		s.noteRefusals(results)
		s.noteLeaderAnswer(leader, results[leader].err)
		s.noteForeignMembers(answers)
		if leader != s.id {
			s.storeReport(answers)
		}
		s.logWarnings()

		// The report grows with the cluster, and all nodes fetch it. So a large cluster does that less often.
		current, _, leadership := s.raft.leader()
		if current == leader && answers[leader].Servers != nil {
			wait.Sleep(leadership, time.Duration(members/25)*time.Second)
		}
	}
}

// shouldAsk reports whether a member may lead, or may be in conflict with this node. Not all nodes may ask all others: in a large
// cluster, the TLS handshakes alone would take all their time.
//
// A node without a leader searches for it. In a large cluster, it waits for an election first, and then asks about one random
// member, which names the leader. A new node searches only after a while, because the leader may know the reason.
// A node that cannot write searches too: its raft waits for the disk, and learns of no new leader.
func (s *survey) shouldAsk(id string, members int) bool {
	if nameOf(id) == nameOf(s.id) {
		return true
	}
	leader := s.raft.leaderID()
	m, _ := s.peers.members.Member(id)
	small := members < largeCluster
	chosen := rand.IntN(members) == 0

	if s.peers.excludes(id) {
		// A node that lags excludes the newest servers only because it does not know them yet.
		knowsAll := small || leader == "" && chosen || s.lookups.isCurrent()
		if leader == s.id || m.Formed && knowsAll {
			return true
		}
	}
	patience := faultAfter
	if small {
		patience = otherClusterAfter // The reason must arrive before "postraft join" gives up.
	}
	needsLeader := leader == "" && (s.raft.formed() || m.Formed && s.uptime() > patience)
	searches := needsLeader || s.raft.disk.Err() != nil
	sampled := small || chosen && s.timeWithoutLeader() > silentAfter
	return searches && (id == s.reporter || sampled || s.mayBeLockedOut() && s.raft.isVoter(id))
}

// timeWithoutLeader returns the time since the last contact with a leader, or since the start.
func (s *survey) timeWithoutLeader() time.Duration {
	return min(s.raft.sinceContact(), s.uptime())
}

// setCloneAddress is called when two agents may have the same server id. It must not block.
func (s *survey) setCloneAddress(id, address string) {
	if id == s.id && address != s.peers.port.Address() {
		s.cloneAddress.Store(&address)
	}
}

// findConflict compares the claim of this node with the answers, and sets unlisted.
func (s *survey) findConflict(answers map[string]peerStatus) error {
	if reason := s.checkClone(); reason != nil {
		return reason
	}
	own := s.ownClaim()
	unlisted := false
	for id, a := range answers {
		other := claimOf(id, s.peers.address(id), a)
		if reason := own.check(other); reason != nil {
			return reason
		}
		unlisted = unlisted || own.isUnlistedBy(other)
	}
	s.unlisted.Store(unlisted)
	return nil
}

// checkClone asks the agent at cloneAddress, once, and returns the conflict if this node has to give way to it.
func (s *survey) checkClone() error {
	address := s.cloneAddress.Swap(nil)
	if address == nil {
		return nil
	}
	var a peerStatus
	err := s.peers.ask(s.ctx, s.id, *address, askStatus, nil, &a)
	if err != nil || a.Statement.Run == s.lookups.statement().Run { // A previous address of this host may lead to this very node.
		return nil
	}
	reason := s.ownClaim().check(claimOf(s.id, *address, a))
	if reason == nil { // The other agent has to stop, and may not know of this one.
		s.peers.ask(s.ctx, s.id, *address, askAddress, []byte(s.peers.port.Address()), nil)
	}
	return reason
}

func (s *survey) ownClaim() ownClaim {
	return ownClaim{
		claim: claim{
			id:        s.id,
			cluster:   s.raft.disk.ClusterID(),
			started:   s.openedAt.Round(0), // The other agent gets no monotonic reading either.
			uptime:    s.uptime(),
			isServer:  s.raft.formed(),
			hasLeader: s.raft.leaderID() != "",
			servers:   s.raft.serverIDs(),
		},
		leaving:    s.leaving.Load(),
		neverReady: s.lookups.tables() == freshness.Incomplete,
	}
}

func claimOf(id, address string, status peerStatus) claim {
	return claim{
		id:        id,
		cluster:   status.Cluster,
		address:   address,
		started:   status.Started,
		uptime:    status.Uptime,
		isServer:  status.Formed,
		hasLeader: status.Led,
		isLeader:  len(status.Servers) > 0,
		servers:   status.Servers,
	}
}

func (s *survey) stopNode(reason error) {
	switch {
	case errors.Is(reason, errAdmissionLost):
		s.rejoin(errAdmissionLost)
		return
	case errors.Is(reason, errRemoved) && s.cfg.Rejoin:
		s.rejoin(errRemoved)
		return
	case errors.Is(reason, errRemoved):
		s.raft.disk.MarkLeft()
	case errors.Is(reason, errSameName):
		s.peers.members.Leave() // If this fails, the others notice the stop a few seconds later.
	}
	s.fail(dict.WithKind(clustererr.ErrRefused, reason))
}

// rejoin restarts the node without its data, so that it joins as a new member.
func (s *survey) rejoin(reason error) {
	if err := s.lookups.discardAndRestart(reason.Error()); err != nil {
		s.fail(err)
	}
}

func (s *survey) noteLeaderAnswer(leader string, err error) {
	if err == nil {
		s.leaderFault.Store(nil)
		s.silentLeader.set(nil)
		return
	}
	link := s.peers.describeLink(s.peers.address(leader), err)
	s.leaderFault.Store(&leaderFault{leader: leader, description: describeLeaderFault(s.id, leader, link)})
	s.silentLeader.set([]string{leader})
}

// faultWith describes why this node gets no answers from a leader. It returns zero if it gets them.
func (s *survey) faultWith(leader string) nodestatus.Fault {
	fault := s.leaderFault.Load()
	if fault == nil || fault.leader != leader {
		return nodestatus.Fault{}
	}
	return fault.description
}

// isSilent reports whether a leader's port has not answered for faultAfter.
func (s *survey) isSilent(leader string) bool {
	return slices.Contains(s.silentLeader.longerThan(faultAfter), leader)
}

func (s *survey) noteForeignMembers(answers map[string]peerStatus) {
	var foreign []string
	var inventories []*Inventory
	for id, a := range answers {
		if a.Excludes && s.peers.excludes(id) {
			foreign = append(foreign, id)
			inventories = append(inventories, a.Inventory)
		}
	}
	s.foreignInventory.Store(largestInventory(inventories))
	s.foreign.set(foreign)
}

// storeReport takes the report of the leader from the answers. If the leader does not answer, that is a fault too.
func (s *survey) storeReport(answers map[string]peerStatus) {
	previous := s.report.Load()
	found := report{AllWatched: previous.AllWatched, Silent: previous.Silent}
	for id, a := range answers {
		if a.Leader != "" {
			s.reporter = a.Leader
		}
		if len(a.Servers) > 0 && !s.peers.excludes(id) {
			found = a.report
			s.reporter = id
		}
	}
	if fault := s.leaderFault.Load(); fault != nil && s.isSilent(fault.leader) {
		found.Faults = nil // The leader's findings are out of date.
		found.FaultParts = nil
		found.setFault(s.id, fault.description)
		found.Silent = nil
	}
	s.report.Store(&found)
}

// foreignMembers returns the ids of the members of other clusters, sorted.
func (s *survey) foreignMembers() []string {
	return s.foreign.longerThan(otherClusterAfter)
}

// warnings tells the operator what to do about other clusters, if there are any.
func (s *survey) warnings() []nodestatus.Condition {
	var names []string
	for _, id := range s.foreignMembers() {
		names = append(names, nameOf(id))
	}
	if names == nil {
		return nil
	}
	contents, advice := compareClusters(s.ownInventory(), s.foreignInventory.Load())
	return []nodestatus.Condition{{
		Text:   fmt.Sprintf("another cluster with the same secret is running on %s and shares no data with this one: %s", strings.Join(names, ", "), contents),
		Advice: advice,
	}}
}

// describeTwoClusters is the counterpart of warnings for a new node, which belongs to neither cluster. It returns the zero value if no other
// cluster is known.
func (s *survey) describeTwoClusters() nodestatus.Condition {
	foreign := s.foreignMembers()
	if len(foreign) == 0 {
		return nodestatus.Condition{}
	}
	own := namedCluster{member: nameOf(s.id), inventory: new(s.ownInventory())}
	other := namedCluster{member: nameOf(foreign[0]), inventory: s.foreignInventory.Load()}
	return nodestatus.Condition{
		Text:   fmt.Sprintf("no node can join while two clusters with the same secret are running: %v, and %v", own, other),
		Advice: chooseCluster(own, other),
	}
}

// logWarnings logs what is wrong in every round. The logger drops repeated warnings.
func (s *survey) logWarnings() {
	for _, warning := range s.warnings() {
		s.logger.Warn(warning.String())
	}
	if !s.raft.formed() || s.raft.leaderID() != "" || s.timeWithoutLeader() <= freshness.LeaderWait {
		return
	}
	if leader := s.lookups.presumedLeader(); leader != "" {
		s.logger.Warn("the leader cannot reach this node; see postraft status for the likely cause", "leader", nameOf(leader))
		return
	}
	if refusal := s.activeRefusal(); refusal != nil {
		s.logger.Warn("no leader: members are running, but their secret or certificate does not match this node's; see postraft status",
			"members", refusal.By, "err", refusal.Cause)
		return
	}
	s.logger.Warn("no leader: writes fail until a quorum of voters is running and connected")
}
