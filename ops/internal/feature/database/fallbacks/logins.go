package fallbacks

import (
	"time"

	"postraft/dict/fallback"
	"postraft/proxy"
)

// Each trace, check or page of the console looks keys up in a proxymap(8) of its own, which logs in to the server. With a wrong password,
// a few of those would lock the account. So they use the copy, and leave the server alone, while its login may be refused:
//
//   - The reader knows when its own login is refused.
//   - A connected reader does not notice a changed password. Then only the agent's lookups fail, and proxymap(8) does not say why.
//   - Neither does a reader that is waiting to retry an unreachable server, which may have returned with another password.

// avoidPause is how long a server is left alone after a failed lookup. Postfix's retry_interval has the same default.
const avoidPause = time.Minute

// MustAvoid reports whether the agent's own lookups must leave the server of a table alone. Like Postfix, they also avoid an emptied table.
func (k *Keeper) MustAvoid(table string) bool {
	standIn := k.standInOf(table)
	return standIn.IsEmptied || k.isPaused(standIn) || k.config.IsLoginRefused(standIn.Table)
}

// UseOf says how Postfix's lookups in an SQL or LDAP table have fared, as far as a raft table can answer for it.
func (k *Keeper) UseOf(table string) proxy.CopyUse {
	return k.config.UseOf(k.standInOf(table))
}

// NoteFailure records that one of the agent's own lookups has failed on the server of a table.
func (k *Keeper) NoteFailure(table string) {
	k.failedLookups.record(k.standInOf(table).Server)

	// The reader may recover before Run looks at it again, and isPaused must know that it was failing.
	for _, standIn := range k.standIns() {
		if k.config.IsReaderFailing(standIn.Table) {
			k.readerFailures.record(standIn.Table)
		}
	}
}

// isPaused reports whether the pause after a failed lookup still lasts. It ends early if the reader has failed too and works again, because
// the server is then back and accepts the login.
func (k *Keeper) isPaused(standIn fallback.Copy) bool {
	lookupFailed := k.failedLookups.last(standIn.Server)
	hasReaderFailedToo := !k.readerFailures.last(standIn.Table).Before(lookupFailed)
	if hasReaderFailedToo && !k.config.IsReaderFailing(standIn.Table) {
		return false
	}
	return time.Since(lookupFailed) < avoidPause
}
