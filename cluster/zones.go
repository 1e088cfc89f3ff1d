package cluster

import "slices"

// A zone is a place that can be lost as a whole. The members without a zone count as one more.

// zone returns the zone that a member has named last.
func (p *peers) zone(id string) string {
	m, _ := p.members.Member(id)
	return m.Zone
}

// mayVote returns the voters, and the servers that are alive and could be promoted.
func (p *peers) mayVote() []string {
	voters, size := p.raft.voters(), p.raft.fsm.State().Size()
	return slices.DeleteFunc(p.raft.serverIDs(), func(id string) bool {
		m, alive := p.members.Member(id)
		return !slices.Contains(voters, id) && (!alive || m.Nonvoter || m.TooSmallFor(size))
	})
}

// votersToKeep returns how many voters the cluster should have.
func (p *peers) votersToKeep() int {
	members := map[string]int{}
	for _, id := range p.mayVote() {
		members[p.zone(id)]++
	}
	return votersForZones(p.raft.cfg.Voters, members)
}

// votersForZones returns the highest number of voters, up to wanted, that leaves a majority whichever zone is lost. members says
// how many may vote in each zone. With 3, 1 and 1 members, for example, only one in each zone votes. If no number does, as with
// two zones, the result is wanted.
func votersForZones(wanted int, members map[string]int) int {
	for voters := wanted; voters >= 3; voters-- {
		room := 0
		for _, count := range members {
			room += min(count, (voters-1)/2)
		}
		if room >= voters {
			return voters
		}
	}
	return wanted
}

// inZoneOf returns how many of the voters are in the zone of a server.
func (v *clusterView) inZoneOf(id string, voters []string) int {
	return len(slices.DeleteFunc(slices.Clone(voters), func(voter string) bool { return v.zone(voter) != v.zone(id) }))
}

// spreadsBetter reports whether a nonvoter should replace a voter in another zone. No vote moves while a voter is down.
func (v *clusterView) spreadsBetter(id string, voters []string) bool {
	return !slices.ContainsFunc(voters, func(voter string) bool { return !v.state(voter).answersNow() }) &&
		slices.ContainsFunc(voters, func(voter string) bool { return v.inZoneOf(voter, voters) > v.inZoneOf(id, voters)+1 })
}
