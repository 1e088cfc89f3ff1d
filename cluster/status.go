package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/event"
	"postraft/cluster/nodestatus"
	"postraft/cluster/store"
)

// Status returns the node's own state. It does not ask other nodes.
func (n *Node) Status() nodestatus.Status {
	state, disk := n.fsm.State(), n.disk.Health()
	s := nodestatus.Status{
		Name: n.cfg.Name, ID: n.id, Version: n.cfg.Version, Address: n.port.Address(), Gossip: n.members.Address(),
		State: n.raft.reportedState(), Leader: nameOf(n.lookups.reportedLeader()), Term: n.raft.CurrentTerm(),
		AppliedIndex: state.Index, CommitIndex: max(state.Index, n.raft.CommitIndex()), LastLogIndex: n.raft.LastIndex(),
		Ready: true, Staleness: min(n.raft.sinceContact(), n.uptime()),
		Tables: state.Tables(), TableMemory: n.TableMemory(), GossipHealth: n.members.HealthScore(),
		Disk: n.disk.Err(), DiskBusy: disk.Busy, DiskSlowest: disk.Slowest, Certificate: n.identity.CertificateEnd(),
		Started: n.openedAt, Discarded: n.disk.Discarded, Rejoins: !n.raft.formed() && n.disk.Dir.Has(store.RejoinMark),
		Strangers: nodestatus.Strangers(n.port.Strangers()), Events: n.events.Counts(),
		Conditions: n.conditions(), LimitedRules: state.LimitedRules(),
		Voters: []string{}, Alive: []string{}, Failed: []string{}, // in JSON, an empty list is not null
	}
	err := n.CheckServing("")
	if err == nil {
		err = n.CheckComplete()
	}
	if err != nil {
		s.Ready = false
		s.NotReady = err.Error()
	}
	s.Behind, s.Events[event.Stranger] = s.CommitIndex-s.AppliedIndex, s.Strangers.Count
	s.ClockOffset = n.clockOffset()
	s.Refusal = n.survey.activeRefusal()
	s.Waiting = n.describeWaiting()
	s.Notes = n.notes()
	s.DivergedFiles = n.disk.DivergedFiles()
	leaderReport := n.report.Load()
	s.Faults = leaderReport.Faults
	s.FaultParts = leaderReport.FaultParts
	s.FailingDisks = leaderReport.FailingDisks
	for _, condition := range s.Conditions {
		s.Warnings = append(s.Warnings, condition.String())
	}
	n.addServers(&s)
	return s
}

// reportedState returns the value of Status.State.
func (r *raftNode) reportedState() string {
	state := r.State()
	if state != raft.Shutdown && r.isStalled() {
		state = raft.Follower // It sends no messages, so it neither leads nor asks for votes.
	}
	return strings.ToLower(state.String())
}

// addServers sets the fields of s that depend on the servers of the cluster.
func (n *Node) addServers(s *nodestatus.Status) {
	for _, id := range n.raft.serverIDs() {
		m, alive := n.members.Member(id)
		if alive && !n.lastProbe.Load().hasFoundDown(id) {
			s.Alive = append(s.Alive, nameOf(id))
		} else {
			s.Failed = append(s.Failed, nameOf(id))
			s.FailedIDs = append(s.FailedIDs, id)
		}
		if n.raft.isVoter(id) {
			s.Voters = append(s.Voters, nameOf(id))
			s.VoterIDs = append(s.VoterIDs, id)
		} else if taken := s.TableMemory.Taken; m.TooSmallFor(taken) {
			s.TooSmall = append(s.TooSmall, nodestatus.TableMemory{Taken: taken, Limit: m.MaxBytes, Node: nameOf(id)})
		}
		if id == n.id {
			s.Role = n.raft.role(id)
		}
	}
	s.VotersWanted = min(n.peers.votersToKeep(), len(n.peers.mayVote()))
}

// Values of Member.Role and Member.Alive.
const (
	RoleVoter    = nodestatus.RoleVoter
	RoleNonvoter = nodestatus.RoleNonvoter
	Alive        = "alive"
	Failed       = "failed"
)

// role returns RoleVoter or RoleNonvoter.
func (r *raftNode) role(id string) string { return strings.ToLower(r.server(id).Suffrage.String()) }

// A Member is a server of the cluster, or a node that is about to become one.
type Member struct {
	Name         string `json:"name"`
	ID           string `json:"id"`
	Address      string `json:"address"`
	Role         string `json:"role"`
	Leader       bool   `json:"leader"`
	Alive        string `json:"alive"` // Alive or Failed
	Version      string `json:"version"`
	AppliedIndex uint64 `json:"applied_index"` // 0 when the member did not answer
	Zone         string `json:"zone"`
	Fault        string `json:"fault,omitempty"`

	// MirrorsBehind is the number of the member's mirrors that lack the change which MembersAt has waited for.
	MirrorsBehind int `json:"mirrors_behind,omitempty"`
}

// Members lists the servers of the newest raft configuration and the members that gossip calls alive, sorted by name. It
// asks each alive member for its applied index.
func (n *Node) Members(ctx context.Context) ([]Member, error) {
	return n.listMembers(ctx, askStatus, nil), nil
}

// memberProbeValidFor is how long Status relies on a memberProbe.
const memberProbeValidFor = 2 * time.Second

// A memberProbe has the answers that the members gave when they were last listed. A refused connection shows that a process has ended
// seconds before gossip does. Status uses that too, so that its warnings agree with a list of members that was fetched just before.
type memberProbe struct {
	finished time.Time
	answers  map[string]answer[memberProgress] // by server id
}

// hasFoundDown reports whether the probe is recent, and shows that the process of a server has ended. p may be nil.
func (p *memberProbe) hasFoundDown(id string) bool {
	return p != nil && time.Since(p.finished) < memberProbeValidFor && nodeIsGone(p.answers[id].err)
}

// listMembers lists the members. It asks them for their progress with askStatus or askAwait.
func (n *Node) listMembers(ctx context.Context, kind byte, payload []byte) []Member {
	alive := n.members.Alive()
	for _, id := range n.survey.foreignMembers() {
		delete(alive, id)
	}
	toAsk := slices.Collect(maps.Keys(alive))
	answers := askAll[memberProgress](ctx, n.peers, toAsk, kind, payload)
	n.lastProbe.Store(&memberProbe{finished: time.Now(), answers: answers})
	leader := n.lookups.reportedLeader()
	members := []Member{}
	for _, id := range n.raft.serverIDs(toAsk...) {
		m := Member{Name: nameOf(id), ID: id, Address: cmp.Or(alive[id].Address, n.peers.address(id)), Role: n.raft.role(id),
			Leader: id == leader, Alive: Failed, Version: alive[id].Version, Zone: n.peers.zone(id),
			AppliedIndex: answers[id].value.AppliedIndex, MirrorsBehind: answers[id].value.MirrorsBehind, Fault: n.report.Load().Faults[id]}
		if _, there := alive[id]; there && !nodeIsGone(answers[id].err) {
			m.Alive = Alive
		}
		if n.raft.isServer(id) || m.Alive == Alive {
			members = append(members, m)
		}
	}
	return members
}

// A WatchedFile is a file that a node imports into a table whenever it changes. Other changes of the table are lost then. So each
// node knows the files of all nodes, and can warn of that.
type WatchedFile struct {
	Node  string `json:"node"`
	Table string `json:"table"`
	Path  string `json:"path"`
}

// WatchedFiles returns the watched files of all servers, as the leader has last reported them.
func (n *Node) WatchedFiles() []WatchedFile { return n.report.Load().AllWatched }

// SetWatchedFiles replaces Config.WatchedFiles. The slice must not be modified afterwards.
func (n *Node) SetWatchedFiles(files []WatchedFile) { n.watched.Store(&files) }
