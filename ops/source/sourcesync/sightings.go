package sourcesync

// A relay that has seen a copy differ from its server publishes that as a copylag.Sighting, so that a relay which was down at the time
// does not use the same copy in an outage. This file passes the sightings through the board.
//
// Invariant: a node deals with each sighting once. The record of a node that is down stays on the board, and must not undo what a later
// sync or look has shown.

import "postraft/proxy/copylag"

// A postedSighting is a sighting in the record of a node.
type postedSighting struct {
	server string // id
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

// takeOverSightingsLocked passes the new sightings of other nodes to the tracker.
func (c *Coordinator) takeOverSightingsLocked(known *site) {
	if _, hasExchanged := c.board.Leader(); !hasExchanged {
		return // After a start, the node may not have applied its log yet, and the records may be those from before.
	}
	if _, err := c.service.Node().State(); err != nil {
		return // The node is catching up, and may be about to get a newer version.
	}
	dealtWith := map[postedSighting]bool{}
	for _, posted := range known.sightings {
		src := c.syncer.trackedSources()[posted.table]
		if posted.server == c.node.ID() || src == nil || !c.syncer.isStandIn(src) {
			continue
		}
		if !c.knownSightings[posted] {
			c.syncer.lags.TakeOver(posted.table, posted.Sighting)
		}
		dealtWith[posted] = true
	}
	c.knownSightings = dealtWith
}
