package cluster

import (
	"context"
	"fmt"
	"slices"

	"postraft/cluster/internal/event"
	"postraft/cluster/internal/membership"
	"postraft/cluster/nodestatus"
	"postraft/fsm"
)

// repairTables compares the tables of all servers that answer. Nodes that have applied the same entries must have equal
// tables. If they do not, memory, a disk or the program is faulty. A server whose tables differ from the majority's is told
// to discard them. Without a majority, the difference is only reported.
func (l *leader) repairTables(ctx context.Context) {
	found := map[string][]fsm.Checkpoint{} // nothing of a server that does not answer
	for id, a := range askAll[[]fsm.Checkpoint](ctx, l.peers, l.raft.serverIDs(), askCheckpoints, nil) {
		found[id] = slices.Compact(a.value)
	}
	wrong := findWrongTables(found, l.raft.voters())
	for id, index := range wrong {
		l.replaceTables(ctx, id, index)
	}
	if len(wrong) == 0 {
		l.noteDifferences(found)
	}
}

// noteDifferences records the servers whose tables differ from the leader's, with the index at which they do. Under load, two nodes
// seldom report the same index. So a difference stands until the tables are seen to be equal at a later one.
func (l *leader) noteDifferences(found map[string][]fsm.Checkpoint) {
	own := map[uint64]fsm.Checkpoint{}
	for _, c := range found[l.id] {
		own[c.Index] = c
	}
	for id, checkpoints := range found {
		for _, c := range checkpoints { // They are sorted by index.
			expected, isComparable := own[c.Index]
			if !isComparable || c.Index < l.differing[id] {
				continue
			}
			if c == expected {
				delete(l.differing, id)
			} else {
				l.differing[id] = c.Index
			}
		}
		if l.differing[id] != 0 {
			l.events.Add(event.DigestMismatch)
		}
	}
}

// describeDifference says that two servers have different tables, and how the operator can resolve that.
func describeDifference(id, leader string, index uint64) nodestatus.Fault {
	return nodestatus.Fault{
		Text: fmt.Sprintf("the tables of %s and %s differ at index %d, and there is no majority to decide which are correct",
			nameOf(id), nameOf(leader), index),
		Advice: `start any voter that is down, or else compare the output of "postraft table export --all DIR" on both, ` +
			`run "postraft leave --yes" on the node that is wrong, and let it rejoin`,
	}
}

// findWrongTables returns the servers whose checkpoint differs from that of the majority of the voters, with the highest index
// at which it does. If no checkpoint has a majority, it returns nothing.
func findWrongTables(found map[string][]fsm.Checkpoint, voters []string) map[string]uint64 {
	votes := map[fsm.Checkpoint]int{}
	right := map[uint64]fsm.Checkpoint{} // those with a majority, by index
	for _, id := range voters {
		for _, c := range found[id] {
			if votes[c]++; votes[c] > len(voters)/2 {
				right[c.Index] = c
			}
		}
	}
	wrong := map[string]uint64{}
	for id, checkpoints := range found {
		for _, c := range checkpoints { // sorted by index: the last one that can be compared decides
			if r, known := right[c.Index]; known && c != r {
				wrong[id] = c.Index
			} else if known {
				delete(wrong, id)
			}
		}
	}
	return wrong
}

// replaceTables tells a server to discard its tables, which are wrong as of an index. The server then comes back as a new one,
// which replaces the old one (membership.View.Admit).
//
// The server is demoted first, so that the other voters are a quorum without it. A leader with wrong tables transfers its
// leadership; the next leader does the rest.
func (l *leader) replaceTables(ctx context.Context, id string, index uint64) {
	reason := fmt.Sprintf("tables of %s differ from those of the majority at index %d", nameOf(id), index)
	l.events.Add(event.DigestMismatch)
	l.setWrongTables(id, reason)
	l.logger.Error("tables have diverged", "member", nameOf(id), "id", id, "index", index)
	if id == l.id {
		l.lookups.setWrong()
		l.handOver(ctx, "this node's tables have diverged")
		return
	}
	var err error
	if l.raft.isVoter(id) {
		err = l.reconfigure(ctx, membership.Change{Kind: membership.Demote, ID: id, Reason: "its tables have diverged"})
	}
	if err == nil {
		err = l.peers.ask(ctx, id, l.peers.address(id), askDiscard, []byte(reason), nil)
	}
	if err != nil {
		l.logger.Error("cannot repair a member's diverged tables; retrying at the next check", "member", nameOf(id), "err", err)
	}
}
