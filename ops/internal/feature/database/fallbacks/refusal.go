package fallbacks

// postraft's copy of an SQL or LDAP table may answer while the server is down, because nobody can change the rows then. A server that
// refuses the login is up: its rows change, and no sync sees that. So the copy must not answer, and mail waits as it would with plain
// Postfix. This file decides when that applies.
//
// Postfix does not say why a lookup has failed, so the evidence is that the server has refused the same login to an agent. That evidence
// can be outdated, because an agent repeats a refused login only rarely. It can also be wrong for this relay, for example if the server has
// blocked the host of another node. So it stops counting when the server next answers one of Postfix's lookups with that login.

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"postraft/ops/api"
)

// readerRetryPeriod is a little longer than the hour after which the node that reads a database repeats a refused login.
const readerRetryPeriod = 65 * time.Minute

// IsLoginRefused implements proxy.Config.Catalog. A new password counts as refused until the agent has tested it, because the mail of
// those few seconds could otherwise try it in every table, and lock the account.
func (k *Keeper) IsLoginRefused(raftTable string) bool {
	return k.parts.Logins.IsPasswordUntested(raftTable) || k.isRefusalInForce(raftTable)
}

// isRefusalInForce reports whether the server has refused the login of a table to an agent, and has not answered Postfix since.
func (k *Keeper) isRefusalInForce(raftTable string) bool {
	refusedSince, isRefused := k.parts.Logins.RefusedSince(raftTable)
	if !isRefused {
		return false
	}
	answeredAt := k.lastAnswerWithLoginOf(raftTable)

	// An answer may have come over a connection that has survived a change of the password. It must not let the copy age without a limit,
	// so it no longer counts once the reader has been refused again.
	isRefusedAgain := k.parts.Readers.IsLoginRefused(raftTable) && time.Since(answeredAt) > readerRetryPeriod
	return answeredAt.Before(refusedSince) || isRefusedAgain
}

// lastAnswerWithLoginOf returns when the server has last answered Postfix in any table that has the same login as the given one.
func (k *Keeper) lastAnswerWithLoginOf(raftTable string) time.Time {
	sameLogin := k.parts.Logins.TablesWithSameLogin(raftTable)
	var latest time.Time
	for _, standIn := range k.standIns() {
		answeredAt := k.parts.Proxy.UseOf(standIn).LastAnswer
		if slices.Contains(sameLogin, standIn.Table) && answeredAt.After(latest) {
			latest = answeredAt
		}
	}
	return latest
}

// withdrawPromises corrects the warnings about syncs that fail with Postfix's login. They would otherwise say that known mail flows.
func (k *Keeper) withdrawPromises(warnings []api.Warning) {
	for i, warning := range warnings {
		if warning.Origin.Kind == api.OriginDatabase && k.isRefusalInForce(warning.Table) {
			warnings[i].Impact = api.ImpactUnknown
			warnings[i].Mail = "mail is deferred unless Postfix can still log in"
		}
	}
}

// refusalWarnings returns a warning once a lookup has been deferred because of a refused login. One table stands for all others.
func (k *Keeper) refusalWarnings() []api.Warning {
	tables := slices.Collect(maps.Keys(k.Copies()))
	for _, original := range k.Originals() {
		tables = append(tables, original.Name)
	}
	slices.Sort(tables)

	for _, table := range tables {
		raftTable := k.standInOf(table).Table
		if !k.isRefusalInForce(raftTable) {
			continue
		}
		if hasDeferredMail := k.UseOf(table).LastLoginDeferral.After(k.lastAnswerWithLoginOf(raftTable)); !hasDeferredMail {
			continue
		}
		return []api.Warning{{
			Kind:   api.WarnFallback,
			Table:  raftTable,
			Text:   fmt.Sprintf("the server refuses Postfix's login in %s, so mail is deferred", table),
			Advice: "correct the account on the server, or the password in all files with that login; then run: postfix reload",
			Origin: api.Origin{Kind: api.OriginDatabase},
			Impact: api.ImpactDeferred,
			Mail:   "all mail that needs this database is deferred, because postraft's copies may lack its changes",
		}}
	}
	return nil
}
