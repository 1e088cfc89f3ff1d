package sourcesync

// A node that was down while a table changed on the server cannot know that its copy is outdated. So the nodes tell each other of the
// differences that they have seen, as values of copylag.Sighting.
//
// They use the board (package board), on which each node posts one record about itself, and gets the latest record of every other node.
// The record of mx1 may say "version 7 of aliases has a changed key". When mx2 receives that, it marks its own version 7 as behind.
//
// Invariant: a node passes each sighting to its tracker only once. The record of a node that is down stays on the board, and must not
// undo what a later sync or comparison has shown.

import "postraft/proxy/copylag"

// A postedSighting is a sighting that some node has posted on the board.
type postedSighting struct {
	server string // the ID of that node
	table  string
	copylag.Sighting
}

// Lags returns the tracker that knows which raft tables have fallen behind their servers. The caller must update and save it regularly.
func (s *Syncer) Lags() *copylag.Tracker {
	return s.lags
}

// versionOf returns this node's version of a table, or 0 if it has none.
func (s *Syncer) versionOf(name string) uint64 {
	c := s.coordinator.Load()
	if c == nil {
		return 0
	}
	table, exists := c.node.FSM().State().Table(name)
	if !exists {
		return 0
	}
	return table.Version
}

// ownSightings returns the sightings that this node posts, by table.
func (s *Syncer) ownSightings() map[string]copylag.Sighting {
	sightings := map[string]copylag.Sighting{}
	for table := range s.trackedSources() {
		if sighting, exists := s.lags.Sighting(table); exists {
			sightings[table] = sighting
		}
	}
	return sightings
}

// receiveSightingsLocked passes to the tracker the sightings that other nodes have posted since the last call.
func (c *Coordinator) receiveSightingsLocked(known *site) {
	if _, hasLeader := c.board.Leader(); !hasLeader {
		return // After a start, the node may not have applied its log yet, and its board may be outdated.
	}
	if _, err := c.service.Node().State(); err != nil {
		return // The node is catching up, and may be about to get a newer version.
	}
	received := map[postedSighting]bool{}
	for _, posted := range known.sightings {
		src := c.syncer.trackedSources()[posted.table]
		isOwn := posted.server == c.node.ID()
		hasCopy := src != nil && c.syncer.isStandIn(src)
		if isOwn || !hasCopy {
			continue
		}
		if !c.receivedSightings[posted] {
			c.syncer.lags.NoteSighting(posted.table, posted.Sighting)
		}
		received[posted] = true
	}
	c.receivedSightings = received
}
