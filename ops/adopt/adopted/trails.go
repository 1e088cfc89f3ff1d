package adopted

// A file that returns to an earlier version is either a revert that will reach all relays, or one relay's restored backup. Only the files of
// the other relays tell the two apart. So each relay posts the last versions of its files on the board; see filemerge.AwaitedRelays.

import (
	"slices"

	"postraft/cluster/board"
	"postraft/ops/adopt/filemerge"
)

const trailsSubject board.Subject = "file-versions"

// postTrailsLocked posts the trail of each file, by table.
func (m *Monitor) postTrailsLocked() error {
	trails := map[string]filemerge.Trail{}
	for table, f := range m.originals.Files {
		if trail := f.PublishedTrail(); len(trail) > 0 && m.edits.has(table) {
			trails[table] = trail
		}
	}
	return board.Post(m.config.Board, trailsSubject, trails)
}

// trailsByRelay has what the other running relays have posted.
type trailsByRelay struct {
	posts  map[string]map[string]filemerge.Trail // by the name of the relay, and then of the table
	serial uint64                                // see trailsSerial
}

func (m *Monitor) readTrails() trailsByRelay {
	trails := trailsByRelay{posts: map[string]map[string]filemerge.Trail{}, serial: m.trailsSerial()}
	node := m.cluster.Service.Node()
	down := node.Node.Status().FailedIDs
	for server, byTable := range board.Posts[map[string]filemerge.Trail](m.config.Board, trailsSubject) {
		if server.ID != node.ID() && !slices.Contains(down, server.ID) {
			trails.posts[server.Name] = byTable
		}
	}
	return trails
}

// of returns the trails of one table's file, by relay.
func (t trailsByRelay) of(table string) map[string]filemerge.Trail {
	byRelay := map[string]filemerge.Trail{}
	for relay, byTable := range t.posts {
		byRelay[relay] = byTable[table]
	}
	return byRelay
}

// trailsSerial returns a number that changes whenever a relay posts other trails.
func (m *Monitor) trailsSerial() uint64 {
	var sum uint64
	for _, entry := range m.config.Board.Read(trailsSubject) {
		sum += entry.Serial
	}
	return sum
}
