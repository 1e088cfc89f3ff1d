package cluster

// This file warns of members whose program is too old to share a cluster with this node. Gossip reports the version of each member.

import (
	"fmt"
	"strings"

	"postraft/cluster/nodestatus"
)

// A member must run at least this release, because nodes understand only the messages that it and later ones send.
const (
	oldestMajor = 3
	oldestMinor = 0
)

// isTooOld reports whether a version precedes the oldest one that can be a member. It compares numbers, so 2.13.0 is too old, and
// 10.0.0+git20270105 is not. A version of another form, such as "dev", counts as recent.
func isTooOld(version string) bool {
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err != nil {
		return false
	}
	if major != oldestMajor {
		return major < oldestMajor
	}
	return minor < oldestMinor
}

// versionWarnings returns one warning that lists all running servers that are too old.
func (n *Node) versionWarnings() []nodestatus.Condition {
	var outdated []string
	for _, id := range n.raft.serverIDs() {
		member, isAlive := n.members.Member(id)
		if isAlive && id != n.id && isTooOld(member.Version) {
			outdated = append(outdated, fmt.Sprintf("%s runs version %s", nameOf(id), member.Version))
		}
	}
	if len(outdated) == 0 {
		return nil
	}
	return []nodestatus.Condition{{
		Text: strings.Join(outdated, ", ") + ", which is too old to share a cluster with this node",
		Advice: fmt.Sprintf("install %d.%d.0 on all such nodes first, or stop all agents and upgrade them together",
			oldestMajor, oldestMinor),
		MayAffectMail: true,
	}}
}
