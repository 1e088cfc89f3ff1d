package cluster

// Every node holds all tables in memory, so the tables must fit on the smallest voter. Each node announces its max_table_bytes by gossip.
// This file finds the lowest of those limits.

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// TableMemory is how much memory the tables use, and how much they may use.
type TableMemory struct {
	Taken int64  // bytes in use, as fsm.State.Size counts them
	Limit int64  // bytes: the lowest MaxTableBytes of all voters that this node knows; 0 means no limit
	Node  string // name of the node with that limit
}

func (m TableMemory) String() string {
	const mb = 1 << 20
	return fmt.Sprintf("they use %.1f MB of memory, and max_table_bytes on %s is %.1f MB", float64(m.Taken)/mb, m.Node,
		float64(m.Limit)/mb)
}

// TableMemory returns how much memory the tables use, and how much they may use.
func (n *Node) TableMemory() TableMemory {
	memory := TableMemory{Taken: n.fsm.State().Size()}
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
