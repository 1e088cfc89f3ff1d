package sourcesync

// A raft table may answer for an SQL or LDAP server that is down, unless it had fallen behind that server before. Package copylag decides
// that. This file tells it whether the syncs of a table work, and whether they fail because Postfix has lost a privilege.

import (
	"slices"
	"time"

	"postraft/proxy/copylag"
)

// maxListAge is the age at which a staleList proves nothing any more. It is reached when the agent continues after it was suspended.
const maxListAge = 5 * time.Second

// SyncState says whether the changes of a table's source reach this node. It does not block, and allocates nothing while they do.
func (s *Syncer) SyncState(table string) copylag.SyncState {
	c := s.coordinator.Load()
	if c == nil {
		return copylag.Failing
	}
	last := c.published.Load()
	_, isCutOff := c.node.Outage()
	if isCutOff || c.node.Outages() != last.outages || time.Since(last.madeAt) > maxListAge {
		return copylag.Failing
	}
	if _, isCurrent := slices.BinarySearch(last.current, table); isCurrent {
		return copylag.Working
	}
	if c.site.Load().sources[table].isHeldOnPurpose() {
		return copylag.Held
	}
	return copylag.Failing
}

// isHeldOnPurpose reports whether the reader gets the entries of a source, and the table keeps its own because those seem to be better.
func (s sharedSource) isHeldOnPurpose() bool {
	reader, isAssigned := s.reader()
	switch {
	case !isAssigned || s.assignment.Trouble == readerDown || reader.cannotRead():
		return false
	case reader.Failure != nil:
		return !reader.IsUnstorable
	default:
		return s.heldEntries() > 0
	}
}

// IsLookupDenied reports whether the server of a table denies a login (see source.Source.Login) the privilege to run Postfix's query.
// That is known from the last sync of the reader. If this node has another login, its own last dry run must have been denied too.
func (c *Coordinator) IsLookupDenied(table, login string) bool {
	shared := c.site.Load().sources[table]
	reader, _ := shared.reader()
	if reader.Failure == nil || reader.DeniedLogin == "" {
		return false
	}
	hint := loginHint(c.digestKey(), login)
	own, _ := shared.definer(c.node.ID())
	return reader.DeniedLogin == hint || own.DeniedTrialLogin == hint
}
