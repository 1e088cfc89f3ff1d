package cluster

// This file finds the notes in the Status of a node: advice on the layout of a cluster that works as it was set up.
//
// A note differs from a warning, which reports a fault, fires an alert, and ends with the repair. A site with two relays, or with two data
// centres, has nothing to repair, and a permanent warning would hide the real ones.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// notes returns all notes, or none if the layout leaves nothing to improve.
func (n *Node) notes() []string {
	return slices.Concat(n.voterNotes(), n.zoneNotes())
}

// voterNotes reports an even number of voters. A quorum is more than half of them, so the last voter adds no fault tolerance.
func (n *Node) voterNotes() []string {
	voters := len(n.raft.voters())
	if voters == 0 || voters%2 == 1 {
		return nil
	}
	if voters == 2 {
		return []string{"2 voters: while either one is down, mail flows but tables cannot change; a third node avoids that"}
	}
	return []string{fmt.Sprintf("%d voters tolerate no more failures than %d; %d would tolerate one more", voters, voters-1, voters+1)}
}

// zoneNotes reports voters in exactly two zones. One of the two has at least half of the votes.
func (n *Node) zoneNotes() []string {
	voters := map[string]int{}
	for _, id := range n.raft.voters() {
		m, _ := n.members.Member(id)
		if m.Address == "" {
			return nil // This voter has been down since this node started, so its zone is not known.
		}
		voters[m.Zone]++
	}
	if len(voters) != 2 {
		return nil
	}
	var counts []string
	for _, zone := range slices.Sorted(maps.Keys(voters)) {
		if zone == "" {
			counts = append(counts, fmt.Sprintf("%d without a zone", voters[zone]))
		} else {
			counts = append(counts, fmt.Sprintf("%d in %s", voters[zone], zone))
		}
	}
	return []string{fmt.Sprintf("the voters are in only two zones (%s), so the failure of one zone can cause quorum loss: "+
		"add a node in a third zone", strings.Join(counts, ", "))}
}
