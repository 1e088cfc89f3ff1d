package sourcesync

// A copy does not answer once its server has denied Postfix a privilege, because the rows may change unseen (lookupdenial.go). That lasts
// through a later outage. But a restore that dies half-way also loses the privileges, and the copy is then the only good data.
//
// The manual tells the operator to cut the relays off with a firewall, and to run "postraft source sync". If such a sync finds every host
// down, the database is called fenced, and all relays forget the denial. A scheduled sync never fences, so an ordinary outage does not.
//
// The node that has run the sync publishes the fence for all tables of the database, until one of its batches reaches the server again.

import (
	"errors"

	"postraft/ops/source"
)

// isEveryHostDown reports whether a batch has reached no host of its database. A host that refuses the login is up.
func isEveryHostDown(result source.RoundResult) bool {
	return errors.Is(result.Err, source.ErrUnreachable) && !errors.Is(result.Err, source.ErrLoginRefused)
}

// fence records for all sources in a database that an operator's sync has found every host down.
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
	for _, d := range shared.definers {
		isReader := d.ID == shared.assignment.Reader
		replacesReader := d.IsAlive && shared.assignment.Trouble == readerDown // The operator's own node then runs the sync.
		if d.IsFenced && (isReader || replacesReader) {
			return true
		}
	}
	return false
}
