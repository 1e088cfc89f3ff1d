package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/gossip"
	"postraft/cluster/internal/consensus"
)

const maxLag = 256 // a nonvoter that lacks more entries than this is not promoted

// A clusterView is everything that decides about changes of membership. The rules have no other input, so that tests can
// set it.
type clusterView struct {
	self        string                   // server id of this node, the leader
	servers     []raft.Server            // of the newest configuration
	alive       map[string]gossip.Member // by id, as gossip reports it; not verified
	state       func(id string) serverHealth
	zone        func(id string) string
	voters      int           // how many voters the cluster should have
	deadAfter   time.Duration // a voter that is silent for this long may be replaced
	removeAfter time.Duration // a nonvoter that is silent for this long is removed; 0 is never
	stableFor   time.Duration // a nonvoter must be healthy for this long before it is promoted
	tableSize   int64         // in bytes; a nonvoter with a lower limit is not promoted, because the limits of voters apply to all
}

// A change is one change of the raft configuration.
type change struct {
	kind    changeKind
	id      string
	address string // only for addNonvoter, move and vacate
	why     string // for the log
	event   string // counted when the change is done; may be empty
}

type changeKind string // for the log

const (
	none        changeKind = ""
	addNonvoter changeKind = "member added as a non-voter"
	move        changeKind = "member address changed"
	vacate      changeKind = "member address was reassigned"
	promote     changeKind = "member promoted to voter"
	demote      changeKind = "voter demoted to non-voter"
	remove      changeKind = "member removed"
)

// plan returns the next change, or one of kind none. The first rule that applies decides:
//
//   - A server that has proved its id at another address gets that address.
//   - A voter is demoted if it was started with --nonvoter, if there are too many voters, or if it was silent for deadAfter and a
//     nonvoter can take its place. The remaining voters must be a quorum.
//   - A nonvoter is promoted if there are too few voters, or if that spreads the voters better over the zones. Then there is one
//     too many, in another zone.
//   - A nonvoter is removed if it was silent for removeAfter. So a silent voter goes only after another has got its vote.
//
// So a dead voter is demoted before a nonvoter is promoted in its place: the other way round, more voters would have to run in
// between. It remains a server, and can be promoted again when it is back. Members that are not servers yet are handled by admit.
func (v *clusterView) plan() change {
	if c := v.planMove(); c.kind != none {
		return c
	}
	voters, dead := v.voterIDs()
	if c := v.planDemotion(voters, dead); c.kind != none {
		return c
	}
	switch id := v.nextVoter(voters); {
	case id != "" && len(voters) < v.voters:
		return change{kind: promote, id: id, why: "the cluster has fewer voters than configured", event: EventVoterPromoted}
	case id != "" && len(voters) == v.voters && v.spreadsBetter(id, voters):
		return change{kind: promote, id: id, why: "its zone has too few voters", event: EventVoterPromoted}
	}
	for _, s := range v.servers {
		id := string(s.ID)
		if _, there := v.alive[id]; !there && s.Suffrage != raft.Voter && v.removeAfter > 0 && v.state(id).silentFor() >= v.removeAfter {
			return change{kind: remove, id: id, why: fmt.Sprintf("it was unreachable for %v", v.removeAfter)}
		}
	}
	return change{}
}

// planMove returns the next step towards a configuration that has the current address of every server.
func (v *clusterView) planMove() change {
	for _, s := range v.servers {
		id := string(s.ID)
		m, alive := v.alive[id]
		if !alive || m.Address == string(s.Address) || !v.state(id).answersNow() {
			continue
		}
		holder, taken := v.serverAt(m.Address)
		if !taken {
			return change{kind: move, id: id, address: m.Address, why: "its address has changed"}
		}
		// Gossip may be out of date about either of the two, so a holder that still answers at the address keeps it.
		if v.alive[string(holder.ID)].Address != m.Address || !v.state(string(holder.ID)).answersNow() {
			return vacateAddress(holder, id)
		}
	}
	return change{}
}

// serverAt returns the server that has an address in the configuration.
func (v *clusterView) serverAt(address string) (server raft.Server, found bool) {
	i := slices.IndexFunc(v.servers, func(s raft.Server) bool { return string(s.Address) == address })
	if i < 0 {
		return raft.Server{}, false
	}
	return v.servers[i], true
}

// vacatedMark separates an address from the id of the server that has vacated it.
const vacatedMark = "@"

// vacateAddress returns the change that frees a server's address for another node, because raft accepts an address only once. An
// address is not an identity: the server may be starting elsewhere, so it remains a member and keeps its vote.
func vacateAddress(holder raft.Server, newHolder string) change {
	return change{
		kind:    vacate,
		id:      string(holder.ID),
		address: string(holder.Address) + vacatedMark + string(holder.ID),
		why:     nameOf(newHolder) + " has the address now",
	}
}

// lastAddress returns the HOST:PORT that a server has in the configuration, or had before it was vacated.
func lastAddress(s raft.Server) string {
	address, _, _ := strings.Cut(string(s.Address), vacatedMark)
	return address
}

// voterIDs returns the voters, and those of them that were silent for deadAfter, the longest silent first.
func (v *clusterView) voterIDs() (voters, dead []string) {
	for _, s := range v.servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		id := string(s.ID)
		voters = append(voters, id)
		if id != v.self && v.state(id).silentFor() >= v.deadAfter {
			dead = append(dead, id)
		}
	}
	slices.SortFunc(dead, func(a, b string) int { return v.state(a).lastAnswer.Compare(v.state(b).lastAnswer) })
	return voters, dead
}

// planDemotion returns the demotion that is due, or a change of kind none.
func (v *clusterView) planDemotion(voters, dead []string) change {
	c := change{kind: demote}
	tooMany := len(voters) > v.voters
	switch nonvoter := slices.IndexFunc(voters, func(id string) bool { return v.alive[id].Nonvoter }); {
	case len(dead) > 0 && (tooMany || len(voters) == v.voters && v.nextVoter(voters) != ""):
		c.id, c.why, c.event = dead[0], fmt.Sprintf("it was unreachable for %v and has been replaced", v.deadAfter), EventVoterReplaced
	case nonvoter >= 0:
		c.id, c.why = voters[nonvoter], "it was started with --nonvoter"
	case tooMany:
		c.id, c.why = v.leastUseful(voters), fmt.Sprintf("the cluster is configured for %d voters", v.voters)
	default:
		return change{}
	}
	left := slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return id == c.id })
	if !consensus.IsMajority(left, func(id string) bool { return id == v.self || v.state(id).answersNow() }) {
		return change{}
	}
	return c
}

// leastUseful returns a voter that does not answer, or else the last one of the zone with the most voters.
// It never returns the leader.
func (v *clusterView) leastUseful(voters []string) string {
	others := slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return id == v.self })
	if silent := slices.IndexFunc(others, func(id string) bool { return !v.state(id).answersNow() }); silent >= 0 {
		return others[silent]
	}
	slices.SortStableFunc(others, func(a, b string) int { return v.inZoneOf(a, voters) - v.inZoneOf(b, voters) })
	return others[len(others)-1]
}

// nextVoter returns the nonvoter to promote next, or "" if there is none. It must have been healthy for stableFor. The zone
// with the fewest voters comes first, and then the highest applied index.
func (v *clusterView) nextVoter(voters []string) (id string) {
	best := uint64(0)
	for _, s := range v.servers {
		m, there := v.alive[string(s.ID)]
		if s.Suffrage == raft.Voter || !there || m.Nonvoter || m.TooSmallFor(v.tableSize) {
			continue
		}
		server := v.state(string(s.ID))
		if !server.isHealthyFor(v.stableFor) || server.wrongTables != "" || server.status.Leaving {
			continue
		}
		fewer := v.inZoneOf(id, voters) - v.inZoneOf(string(s.ID), voters)
		if id == "" || fewer > 0 || fewer == 0 && server.status.AppliedIndex > best {
			id, best = string(s.ID), server.status.AppliedIndex
		}
	}
	return id
}

// admit returns the next step towards making a member a nonvoter.
//
// If a dead server has the same name, it is removed first: its host has lost its disk or was installed again. A dead voter is not
// part of the quorum that commits its removal, and fewer voters never need a larger quorum.
//
// alive tells whether the process of a server runs.
func (v *clusterView) admit(m gossip.Member, status peerStatus, alive func(id string) bool) (change, error) {
	var namesakes []string
	for _, s := range v.servers {
		if nameOf(string(s.ID)) == nameOf(m.ID) {
			namesakes = append(namesakes, string(s.ID))
		}
	}
	if len(namesakes) > 1 || slices.ContainsFunc(namesakes, alive) {
		return change{}, fmt.Errorf("%w: its name is in use by %s; set another name for it in postraft.cf or with --name", ErrRefused,
			strings.Join(namesakes, ", "))
	}
	if status.Formed {
		return change{}, fmt.Errorf("%w: its data directory belongs to another cluster, or to a member that left or was "+
			"removed; start it once with: postraft agent --reset", ErrRefused)
	}
	if len(namesakes) == 1 {
		return change{kind: remove, id: namesakes[0], why: "a new node has its name: " + m.ID}, nil
	}
	holder, taken := v.serverAt(m.Address)
	if !taken {
		return change{kind: addNonvoter, id: m.ID, address: m.Address, why: "it has joined"}, nil
	}
	if v.alive[string(holder.ID)].Address == m.Address && alive(string(holder.ID)) {
		return change{}, fmt.Errorf("%w: the running agent %s already has the address %s; correct the advertise setting on one of them",
			ErrRefused, holder.ID, m.Address)
	}
	return vacateAddress(holder, m.ID), nil
}
