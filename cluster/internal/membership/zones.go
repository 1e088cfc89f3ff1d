package membership

import "slices"

// A zone is a place that can be lost as a whole. The members without a zone count as one more.

// VotersForZones returns the highest number of voters, up to wanted, that leaves a majority whichever zone is lost. members says
// how many may vote in each zone. With 3, 1 and 1 members, for example, only one in each zone votes. If no number leaves a
// majority, as with two zones, the result is wanted.
func VotersForZones(wanted int, members map[string]int) int {
	for voters := wanted; voters >= 3; voters-- {
		maxPerZone := (voters - 1) / 2
		available := 0
		for _, count := range members {
			available += min(count, maxPerZone)
		}
		if available >= voters {
			return voters
		}
	}
	return wanted
}

// votersInZoneOf returns how many of the voters are in the zone of a server.
func (v *View) votersInZoneOf(id string, voters []string) int {
	count := 0
	for _, voter := range voters {
		if v.Zone(voter) == v.Zone(id) {
			count++
		}
	}
	return count
}

// spreadsBetter reports whether a nonvoter should replace a voter in another zone. No vote moves while a voter is unreachable.
func (v *View) spreadsBetter(id string, voters []string) bool {
	if slices.ContainsFunc(voters, func(voter string) bool { return !v.Health(voter).Reachable }) {
		return false
	}
	return slices.ContainsFunc(voters, func(voter string) bool { return v.votersInZoneOf(voter, voters) > v.votersInZoneOf(id, voters)+1 })
}
