package fallbacks

import (
	"slices"
	"time"

	"postraft/dict/fallback"
	"postraft/proxy"
)

// Each trace, check or page of the console looks keys up in a proxymap(8) of its own, which logs in to the server. With a wrong password,
// a few of those would lock the account. So they use the copy, and leave the server alone, while its login may be refused:
//
//   - The reader knows when its own login is refused, and this agent knows when a new one in Postfix's file is.
//   - A connected reader does not notice a changed password. Then only the agent's lookups fail, and proxymap(8) does not say why.
//   - A reader that is waiting to retry an unreachable server does not notice a changed password either.

// avoidPause is how long a server is left alone after a failed lookup. Postfix's retry_interval has the same default.
const avoidPause = time.Minute

// MustAvoid reports whether the agent's own lookups must leave the server of a table alone. Like Postfix, they also avoid an emptied table.
func (k *Keeper) MustAvoid(table string) bool {
	standIn := k.standInOf(table)
	_, isRefusedToAgent := k.parts.Logins.RefusedSince(standIn.RaftTable)
	mayBeRefused := isRefusedToAgent || k.parts.Readers.IsLoginRefused(standIn.RaftTable)
	return standIn.IsEmptied || k.isPaused(standIn.Server) || mayBeRefused
}

// UseOf says how Postfix's lookups in an SQL or LDAP table have fared, as far as a raft table can answer for it.
func (k *Keeper) UseOf(table string) proxy.CopyUse {
	return k.parts.Proxy.UseOf(k.standInOf(table))
}

// NoteFailure records that one of the agent's own lookups has failed on the server of a table.
func (k *Keeper) NoteFailure(table string) {
	k.failedLookups.record(k.standInOf(table).Server)

	// Run samples the reader only once a second. This sample lets isPaused also see a recovery that comes before the next one.
	for _, standIn := range k.standIns() {
		if k.parts.Readers.IsReaderFailing(standIn.RaftTable) {
			k.readerFailures.record(standIn.RaftTable)
		}
	}
}

// isPaused reports whether a server is still avoided after a failed lookup. The pause ends early when the reader recovers from a failure,
// which shows that the server accepts the login. One table is enough for that, because another may not have been read during the outage.
func (k *Keeper) isPaused(server string) bool {
	lookupFailed := k.failedLookups.last(server)
	if time.Since(lookupFailed) >= avoidPause {
		return false
	}
	hasRecovered := func(standIn fallback.Copy) bool {
		hasFailedToo := standIn.Server == server && !k.readerFailures.last(standIn.RaftTable).Before(lookupFailed)
		return hasFailedToo && !k.parts.Readers.IsReaderFailing(standIn.RaftTable)
	}
	return !slices.ContainsFunc(k.standIns(), hasRecovered)
}
