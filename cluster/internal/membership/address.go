package membership

// This file keeps the addresses in the Raft configuration up to date when servers move, as containers do at each restart.
//
// Raft accepts an address only once. Suppose that mx1 and mx2 swap their addresses. The leader then makes three changes, one at a time:
//
//  1. It changes the address of mx2 to a placeholder, such as "10.0.0.2:7950@mx2/5e1f". This is called vacating the address.
//  2. It moves mx1 to the address that is free now.
//  3. It moves mx2 to the old address of mx1.

import (
	"strings"

	"github.com/hashicorp/raft"

	"postraft/cluster/trust"
)

// vacatedMark separates an address from the id of the server that has vacated it.
const vacatedMark = "@"

// planMove returns the next step towards a configuration that has the current address of every server.
func (v *View) planMove() Change {
	for _, s := range v.Servers {
		id := string(s.ID)
		m, alive := v.Alive[id]
		if !alive || m.Address == string(s.Address) || !v.Health(id).Reachable {
			continue
		}
		holder, taken := v.serverAt(m.Address)
		if !taken {
			return Change{Kind: Move, ID: id, Address: m.Address, Reason: "its address has changed"}
		}
		// Gossip may be out of date about either of the two, so a holder that still answers at the address keeps it.
		if v.Alive[string(holder.ID)].Address != m.Address || !v.Health(string(holder.ID)).Reachable {
			return vacateAddress(holder, id)
		}
	}
	return Change{}
}

func (v *View) serverAt(address string) (server raft.Server, found bool) {
	for _, s := range v.Servers {
		if string(s.Address) == address {
			return s, true
		}
	}
	return raft.Server{}, false
}

// vacateAddress returns the change that frees a server's address for another node, because raft accepts an address only once. An
// address is not an identity: the server may be starting elsewhere, so it remains a member and keeps its vote.
func vacateAddress(holder raft.Server, newHolder string) Change {
	return Change{
		Kind:    Vacate,
		ID:      string(holder.ID),
		Address: string(holder.Address) + vacatedMark + string(holder.ID),
		Reason:  trust.NameOf(newHolder) + " has the address now",
	}
}

// LastAddress returns the HOST:PORT that a server has in the configuration, or had before it was vacated.
func LastAddress(s raft.Server) string {
	address, _, _ := strings.Cut(string(s.Address), vacatedMark)
	return address
}
