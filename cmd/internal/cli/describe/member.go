package describe

// This file formats a member of the cluster for the commands that list members.

import "postraft/cluster"

// LeaderCell returns the text of the column LEADER.
func LeaderCell(member cluster.Member) string {
	if member.Leader {
		return "leader"
	}
	return ""
}
