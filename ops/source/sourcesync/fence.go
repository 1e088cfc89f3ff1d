package sourcesync

// A fence lets the copies of a database answer Postfix again, although the server has denied Postfix a privilege.
//
// Such a denial normally stops the copies, even through a later outage, because the rows may change unseen (lookupdenial.go). But a
// restore that dies half-way also loses the privileges, and the copies are then the only good data. The manual gives the way out:
//
//  1. The operator cuts the relays off from the database with a firewall, and runs "postraft source sync".
//  2. The sync finds every host down. Its node marks all tables of the database as fenced, and posts that on the board.
//  3. All relays forget the denial, and answer from their copies.
//  4. The fence ends when a sync on that node reaches the server again.
//
// Invariant: only an operator's sync sets a fence, so an ordinary outage never does.

import (
	"errors"

	"postraft/ops/source"
)

// isEveryHostDown reports whether a batch has reached no host of its database. A host that refuses the login is up.
func isEveryHostDown(result source.RoundResult) bool {
	return errors.Is(result.Err, source.ErrUnreachable) && !errors.Is(result.Err, source.ErrLoginRefused)
}

// fence marks all sources in a database as fenced. A login includes the list of hosts, so other servers are not affected.
func (s *Syncer) fence(database *databaseReader) {
	for _, src := range s.trackedSources() {
		if src.isInDatabase() && src.currentLogin() == database.login {
			src.fence()
		}
	}
}

func (o *trackedSource) fence() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.IsFenced = true
}

// IsFenced reports whether an operator's sync has found every host of a table's database down, and no sync has reached one since.
func (c *Coordinator) IsFenced(table string) bool {
	shared := c.site.Load().sources[table]
	for _, node := range shared.definers {
		isReader := node.ID == shared.assignment.Reader
		replacesReader := node.IsAlive && shared.assignment.Trouble == readerDown // The operator's own node then runs the sync.
		if node.IsFenced && (isReader || replacesReader) {
			return true
		}
	}
	return false
}
