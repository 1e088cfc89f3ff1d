package fallbacks

import (
	"time"

	"postraft/proxy"
)

// Each trace, check or page of the console looks keys up in a proxymap(8) of its own, which logs in to the server. With a wrong password,
// a few of those would lock the account. So they use the copy, and leave the server alone, while its login may be refused:
//
//   - The reader knows when its own login is refused.
//   - A connected reader does not notice a changed password. Then only the agent's lookups fail, and proxymap(8) does not say why.

// avoidPause is how long a server is left alone after such a failure. Postfix's retry_interval has the same default.
const avoidPause = time.Minute

// MustAvoid reports whether the agent's own lookups must leave the server of a table alone. Like Postfix, they also avoid an emptied table.
func (k *Keeper) MustAvoid(table string) bool {
	standIn := k.standInOf(table)
	hasJustFailed := time.Since(k.failedLookups.last(standIn.Server)) < avoidPause
	return standIn.IsEmptied || hasJustFailed || k.config.IsLoginRefused(standIn.Table)
}

// UseOf says how Postfix's lookups in an SQL or LDAP table have fared, as far as a raft table can answer for it.
func (k *Keeper) UseOf(table string) proxy.CopyUse {
	return k.config.UseOf(k.standInOf(table))
}

// NoteFailure records that one of the agent's own lookups has failed on the server of a table.
func (k *Keeper) NoteFailure(table string) {
	k.failedLookups.record(k.standInOf(table).Server)
	k.forgetExplainedFailures()
}

// forgetExplainedFailures ends the pause for each server on which the reader fails too. The reader then knows whether the cause is the
// login, and notices at once when the server is back.
func (k *Keeper) forgetExplainedFailures() {
	for _, c := range k.standIns() {
		if k.config.IsReaderFailing(c.Table) {
			k.failedLookups.forget(c.Server)
		}
	}
}
