package cluster

// A node stops at a log entry that it cannot decode. During a rolling upgrade, the leader therefore refuses each command whose level (see
// fsm.Level) is too high for some server.
//
// The leader never waits for a server before it decides. A node sends its writes in order, so a waiting command would also hold up
// Postfix's updates.

import (
	"cmp"
	"fmt"
	"strings"

	"postraft/cluster/clustererr"
)

// A release describes the program that a server runs.
type release struct {
	version string
	level   int // the highest command level that it supports
}

// checkSupport returns ErrRefused if some server does not support commands of a level.
//
// A server whose release is unknown is ignored. If it does not support the command, it stops with a clear error when it comes back.
func (l *leader) checkSupport(level int) error {
	var outdated []string
	for _, id := range l.raft.serverIDs() {
		running, isKnown := l.releaseOf(id)
		if isKnown && running.level < level {
			outdated = append(outdated, fmt.Sprintf("%s runs version %s", nameOf(id), cmp.Or(running.version, "unknown")))
		}
	}
	if len(outdated) > 0 {
		return fmt.Errorf("%w: %s, which does not support this command: upgrade first",
			clustererr.ErrRefused, strings.Join(outdated, " and "))
	}
	return nil
}

// releaseOf returns the release in a server's latest status. For a server that has never answered this leader, such as the leader whose
// failure caused the election, it relies on gossip. The release is unknown if gossip considers that server to be down.
func (l *leader) releaseOf(id string) (running release, isKnown bool) {
	health := l.healthOf(id)
	if health.answered {
		return release{version: health.status.Version, level: health.status.Level}, true
	}
	member, isAlive := l.peers.members.Member(id)
	return release{version: member.Version, level: member.Level}, isAlive
}
