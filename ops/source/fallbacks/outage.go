package fallbacks

import (
	"time"

	"postraft/dict/fallback"
)

// The proxymap server notices that a server is back only with the next lookup, which never comes for a table that has left main.cf.
// The reader notices it by itself. This file remembers that, so that a later failure of the reader does not revive the old outage.

// recentUse is how long a lookup that has needed a copy counts as proof that its server fails.
const recentUse = time.Minute

// watchServer records the present state of the server of a copy.
func (k *Keeper) watchServer(c fallback.Copy) {
	if k.parts.Readers.IsReaderFailing(c.RaftTable) {
		k.readerFailures.record(c.RaftTable)
		if k.readerOutages.last(c.RaftTable).IsZero() {
			k.readerOutages.record(c.RaftTable)
		}
	} else {
		k.readerOutages.forget(c.RaftTable)
	}
	if k.seemsToWork(c) {
		k.recoveries.record(c.RaftTable)
	}
}

// seemsToWork reports whether the reader of a copy works, and no recent lookup has needed the copy. A lookup from before the reader's
// recovery does not count.
func (k *Keeper) seemsToWork(c fallback.Copy) bool {
	if k.parts.Readers.IsReaderFailing(c.RaftTable) {
		return false
	}
	lastUsed := k.parts.Proxy.UseOf(c).LastUsed
	return time.Since(lastUsed) >= recentUse || lastUsed.Before(k.readerFailures.last(c.RaftTable))
}

// IsInOutage reports whether Postfix's last lookup in an SQL or LDAP table has failed, and nothing shows that the server has recovered.
func (k *Keeper) IsInOutage(table string) bool {
	_, isOngoing := k.outageOf(k.standInOf(table))
	return isOngoing
}

// outageOf returns the start of the outage in which the last lookup has failed, unless the server has recovered since that lookup.
func (k *Keeper) outageOf(c fallback.Copy) (start time.Time, isOngoing bool) {
	use := k.parts.Proxy.UseOf(c)
	recovered := k.recoveries.last(c.RaftTable)
	switch {
	case use.FailingSince.IsZero() || k.seemsToWork(c):
		return time.Time{}, false
	case use.FailingSince.After(recovered):
		return use.FailingSince, true
	default:
		// FailingSince is from an earlier outage, so only a newer lookup shows that the server fails again.
		return recovered, use.LastUsed.After(recovered)
	}
}
