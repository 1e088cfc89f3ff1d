package cluster

// Every node holds all tables in memory, so the tables must fit on the smallest voter. Each node announces its max_table_bytes by gossip.
// This file finds the lowest of those limits.

import (
	"github.com/hashicorp/raft"

	"postraft/cluster/nodestatus"
)

// TableMemory returns how much memory the tables use, and how much they may use.
func (n *Node) TableMemory() nodestatus.TableMemory {
	memory := nodestatus.TableMemory{Taken: n.fsm.State().Size()}
	for _, server := range n.raft.servers() {
		if server.Suffrage != raft.Voter {
			continue
		}
		member, _ := n.members.Member(string(server.ID)) // A member that gossip does not know has no limit.
		if isLowerLimit(member.MaxBytes, memory.Limit) {
			memory.Limit = member.MaxBytes
			memory.Node = nameOf(member.ID)
		}
	}
	return memory
}

// isLowerLimit reports whether limit allows less than other does, where 0 means no limit.
func isLowerLimit(limit, other int64) bool {
	return limit > 0 && (other == 0 || limit < other)
}
