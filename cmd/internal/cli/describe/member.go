package describe

import "postraft/cluster"

// LeaderCell returns the text of the column LEADER.
func LeaderCell(member cluster.Member) string {
	if member.Leader {
		return "leader"
	}
	return ""
}
