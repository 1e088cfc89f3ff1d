package membership

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/event"
)

// Plan returns the next change of a server, or one of kind None. The first rule that applies decides:
//
//   - A server that has proved its id at another address gets that address.
//   - A voter is demoted if it was started with --nonvoter, if there are too many voters, or if it has been unreachable for
//     DeadAfter and a nonvoter can take its place. The remaining voters must be a quorum.
//   - A nonvoter is promoted if there are too few voters, or if that spreads the voters better over the zones. Then there is one
//     too many, in another zone.
//   - A nonvoter is removed if it has been unreachable for RemoveAfter. So a voter is removed only after it has been replaced.
//
// A dead voter is demoted before a nonvoter is promoted in its place: in the other order, more voters would have to run in
// between. It remains a server, and can be promoted again when it returns. Admit handles the members that are not servers yet.
func (v *View) Plan() Change {
	if c := v.planMove(); c.Kind != None {
		return c
	}
	voters := consensus.Voters(v.Servers)
	if c := v.planDemotion(voters); c.Kind != None {
		return c
	}
	if c := v.planPromotion(voters); c.Kind != None {
		return c
	}
	return v.planRemoval()
}

// planDemotion returns the demotion that is due, if the remaining voters are a quorum.
func (v *View) planDemotion(voters []string) Change {
	c := v.wantedDemotion(voters)
	if c.Kind == None {
		return Change{}
	}
	isReachable := func(id string) bool { return id == v.Leader || v.Health(id).Reachable }
	if !consensus.IsMajority(without(voters, c.ID), isReachable) {
		return Change{}
	}
	return c
}

// wantedDemotion returns the demotion that is due, whether or not it is safe.
func (v *View) wantedDemotion(voters []string) Change {
	tooMany := len(voters) > v.WantedVoters
	if dead := v.deadVoters(voters); len(dead) > 0 {
		if tooMany || (len(voters) == v.WantedVoters && v.nextVoter(voters) != "") {
			return Change{
				Kind:   Demote,
				ID:     dead[0],
				Reason: fmt.Sprintf("it was unreachable for %v and has been replaced", v.DeadAfter),
				Event:  event.VoterReplaced,
			}
		}
	}
	for _, id := range voters {
		if v.Alive[id].Nonvoter {
			return Change{Kind: Demote, ID: id, Reason: "it was started with --nonvoter"}
		}
	}
	if tooMany {
		return Change{
			Kind:   Demote,
			ID:     v.leastUseful(voters),
			Reason: fmt.Sprintf("the cluster is configured for %d voters", v.WantedVoters),
		}
	}
	return Change{}
}

// deadVoters returns the voters that have been unreachable for DeadAfter, the longest first.
func (v *View) deadVoters(voters []string) []string {
	var dead []string
	for _, id := range voters {
		if id != v.Leader && v.Health(id).UnreachableFor >= v.DeadAfter {
			dead = append(dead, id)
		}
	}
	slices.SortFunc(dead, func(a, b string) int { return v.Health(a).LastAnswer.Compare(v.Health(b).LastAnswer) })
	return dead
}

// leastUseful returns an unreachable voter, or else the last one of the zone with the most voters. It never returns the leader.
func (v *View) leastUseful(voters []string) string {
	others := without(voters, v.Leader)
	for _, id := range others {
		if !v.Health(id).Reachable {
			return id
		}
	}
	slices.SortStableFunc(others, func(a, b string) int { return v.votersInZoneOf(a, voters) - v.votersInZoneOf(b, voters) })
	return others[len(others)-1]
}

func (v *View) planPromotion(voters []string) Change {
	id := v.nextVoter(voters)
	switch {
	case id == "":
		return Change{}
	case len(voters) < v.WantedVoters:
		return Change{Kind: Promote, ID: id, Reason: "the cluster has fewer voters than configured", Event: event.VoterPromoted}
	case len(voters) == v.WantedVoters && v.spreadsBetter(id, voters):
		return Change{Kind: Promote, ID: id, Reason: "its zone has too few voters", Event: event.VoterPromoted}
	}
	return Change{}
}

// nextVoter returns the nonvoter to promote next, or "" if there is none. The zone with the fewest voters comes first, and then
// the highest applied index.
func (v *View) nextVoter(voters []string) string {
	var best string
	var bestIndex uint64
	for _, s := range v.Servers {
		id := string(s.ID)
		m, alive := v.Alive[id]
		if s.Suffrage == raft.Voter || !alive || m.Nonvoter || m.TooSmallFor(v.TableSize) {
			continue
		}
		health := v.Health(id)
		if !health.Stable || health.Diverged || health.Leaving {
			continue
		}
		fewerVoters := v.votersInZoneOf(best, voters) - v.votersInZoneOf(id, voters)
		if best == "" || fewerVoters > 0 || (fewerVoters == 0 && health.AppliedIndex > bestIndex) {
			best = id
			bestIndex = health.AppliedIndex
		}
	}
	return best
}

// planRemoval returns the removal of a nonvoter that has been unreachable for RemoveAfter.
func (v *View) planRemoval() Change {
	if v.RemoveAfter <= 0 {
		return Change{}
	}
	for _, s := range v.Servers {
		id := string(s.ID)
		_, alive := v.Alive[id]
		if !alive && s.Suffrage != raft.Voter && v.Health(id).UnreachableFor >= v.RemoveAfter {
			return Change{Kind: Remove, ID: id, Reason: fmt.Sprintf("it was unreachable for %v", v.RemoveAfter)}
		}
	}
	return Change{}
}

func without(ids []string, unwanted string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return id == unwanted })
}
