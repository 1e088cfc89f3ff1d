package fallbacks

// postraft's copy of an SQL or LDAP table may answer while the server is down, because nobody can change the rows then. A server that
// refuses the login is up: its rows change, and the copy cannot be updated. So the copy must not answer, and mail waits as it would with
// plain Postfix. This file decides when a login counts as refused, and says so in the status.
//
// The evidence is that the server has refused Postfix's login to an agent, usually the reader. The reader repeats a refused login only once
// an hour, so the evidence can be outdated. A successful lookup by Postfix therefore overrules it:
//
//	10:00   the reader is refused                          a failed lookup is deferred
//	10:05   the server answers one of Postfix's lookups    a failed lookup is an outage, and the copy answers
//	11:00   the reader tries again, and is refused again
//	11:10   there has been no answer since 10:05           a failed lookup is deferred
//
// The last step covers an answer over a connection that had survived a change of the password. Without it, the copy could age forever.

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"postraft/dict/fallback"
	"postraft/ops/api"
	"postraft/ops/source/dbsettings"
)

// answerValidity is how long an answer overrules a refusal of the reader. It is a little longer than the reader's wait of an hour.
const answerValidity = 65 * time.Minute

// IsLoginRefused implements proxy.Config.Catalog. A new password counts as refused until the agent has tested it, because the mail of
// those few seconds could otherwise try it in every table, and lock the account.
func (k *Keeper) IsLoginRefused(raftTable string) bool {
	return k.parts.Logins.IsPasswordUntested(raftTable) || k.isRefusalInForce(raftTable)
}

// IsAnyLoginRefused reports whether a server refuses the login of any of Postfix's tables, so that no copy of those tables would answer.
func (k *Keeper) IsAnyLoginRefused() bool {
	return slices.ContainsFunc(k.standIns(), func(standIn fallback.Copy) bool { return k.isRefusalInForce(standIn.RaftTable) })
}

// IsRefusedFor reports whether the server of a table such as mysql:/etc/postfix/alias.cf refuses its login, so that no copy would answer.
func (k *Keeper) IsRefusedFor(table string) bool {
	raftTable := k.standInOf(table).RaftTable
	return raftTable != "" && k.isRefusalInForce(raftTable)
}

// isRefusalInForce reports whether the server has refused the login of a table to an agent, and has not answered Postfix since.
func (k *Keeper) isRefusalInForce(raftTable string) bool {
	refusedSince, isRefused := k.parts.Logins.RefusedSince(raftTable)
	if !isRefused {
		return false
	}
	answeredAt := k.lastAnswerWithLoginOf(raftTable)
	if answeredAt.Before(refusedSince) {
		return true
	}
	isReaderRefused := k.parts.Readers.IsLoginRefused(raftTable)
	return isReaderRefused && time.Since(answeredAt) > answerValidity
}

// lastAnswerWithLoginOf returns when the server has last answered Postfix in any table that has the same login as the given one.
func (k *Keeper) lastAnswerWithLoginOf(raftTable string) time.Time {
	sameLogin := k.parts.Logins.TablesWithSameLogin(raftTable)
	var latest time.Time
	for _, standIn := range k.standIns() {
		answeredAt := k.parts.Proxy.UseOf(standIn).LastAnswer
		if slices.Contains(sameLogin, standIn.RaftTable) && answeredAt.After(latest) {
			latest = answeredAt
		}
	}
	return latest
}

// correctSyncWarnings changes the effect on mail in the warnings about syncs that fail with Postfix's login. A failing sync normally
// means that mail to existing recipients is accepted, which does not hold while the copies may not answer.
func (k *Keeper) correctSyncWarnings(warnings []api.Warning) {
	for i, warning := range warnings {
		if warning.Origin.Kind == api.OriginDatabase && k.isRefusalInForce(warning.Table) {
			warnings[i].Impact = api.ImpactUnknown
			warnings[i].Mail = "mail is deferred unless Postfix can still log in"
		}
	}
}

// IsDeferringForLogin reports whether lookups are being deferred because a server refuses Postfix's login.
func (k *Keeper) IsDeferringForLogin() bool {
	return len(k.refusalWarnings()) > 0
}

// refusalWarnings returns a warning once a lookup has been deferred because of a refused login. One table stands for all others.
func (k *Keeper) refusalWarnings() []api.Warning {
	tables := slices.Collect(maps.Keys(k.Copies()))
	for _, original := range k.Originals() {
		tables = append(tables, original.Name)
	}
	slices.Sort(tables)

	for _, table := range tables {
		raftTable := k.standInOf(table).RaftTable
		if !k.isRefusalInForce(raftTable) {
			continue
		}
		hasDeferredMail := k.UseOf(table).LastLoginDeferral.After(k.lastAnswerWithLoginOf(raftTable))
		if !hasDeferredMail {
			continue
		}
		return []api.Warning{refusalWarning(table, raftTable, k.parts.Logins.LastAttempt(raftTable))}
	}
	return nil
}

// refusalWarning returns the warning for one of Postfix's tables. The server may have stopped since the last attempt, and the copies would
// answer if the agent knew that. So the warning has the time of that attempt, and says how to cause another.
func refusalWarning(table, raftTable string, last dbsettings.Attempt) api.Warning {
	text := "the server refuses Postfix's login in " + table
	if !last.At.IsZero() {
		text += " (last tried at " + last.At.Local().Format(time.DateTime) + ")"
	}
	retry := "run: postraft source sync " + last.SyncedTable
	if last.EditedFile != "" {
		retry = "add an empty line to " + last.EditedFile
	}
	return api.Warning{
		Kind:  api.WarnFallback,
		Table: raftTable,
		Text:  text + ", so mail is deferred",
		Advice: fmt.Sprintf("correct the account on the server, or the password in all files with that login; "+
			"to try the login again, also if the server is now down, %s; then run: postfix reload", retry),
		Origin: api.Origin{Kind: api.OriginDatabase},
		Impact: api.ImpactDeferred,
		Mail:   "all mail that needs this database is deferred, because postraft's copies may lack its changes",
	}
}
