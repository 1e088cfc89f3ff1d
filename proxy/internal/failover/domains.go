package failover

// While an SQL or LDAP server is down, a raft table answers in its place, and may lack a domain that was added recently. smtpd(8) caches
// the resulting "not found", and would keep rejecting that domain after the server is back.
//
// So before a rejection, the defer lookup (package stale) asks two questions, which this file answers:
//
//  1. Has the raft table recently answered "not found" in place of its server?
//  2. If so, does the server itself confirm that it lacks the domain?

import (
	"context"
	"time"

	"postraft/dict/stale"
	"postraft/proxy/internal/breaker"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// DomainServers returns the servers that a client's defer lookup may ask. With nonblock.NoWait, they are not asked and confirm nothing.
func (s *Session) DomainServers(ctx context.Context, deferLookup *wire.Request, mode nonblock.Mode) stale.DomainServers {
	return domainServers{ctx: ctx, session: s, deferLookup: deferLookup, mode: mode}
}

// domainServers implements stale.DomainServers for one request.
type domainServers struct {
	ctx         context.Context
	session     *Session
	deferLookup *wire.Request
	mode        nonblock.Mode
}

// HasRecentFallbackMiss answers question 1.
func (d domainServers) HasRecentFallbackMiss(raftTable string) bool {
	since := time.Now().Add(-stale.NewDomainTime)
	misses := &d.session.site.standInMisses
	if !misses.hasAnyMissSince(since) {
		return false // This is the usual case, and saves the search for the table's record.
	}
	return misses.table(raftTable).isAfter(since)
}

// ConfirmsAbsence answers question 2. A server that cannot be asked confirms nothing.
func (d domainServers) ConfirmsAbsence(raftTable string, domain []byte) bool {
	if d.mode == nonblock.NoWait {
		return false
	}
	table, hasServer := d.session.findServerTable(raftTable)
	if !hasServer || table.config.IsEmptied || d.session.site.isLoginRefused(table) {
		return false
	}
	reply, err := d.lookUp(table, domain)
	return err == nil && reply.Status == wire.NoKey
}

// lookUp looks up a domain through the circuit breaker of its table. It may become a trial (trial.go): on a quiet relay, smtpd(8) has
// cached the class of the address, so no other lookup would notice that the server is back.
func (d domainServers) lookUp(table serverTable, domain []byte) (wire.Reply, error) {
	route, trial := table.server.breaker.Admit(table.config.RaftTable)
	switch route {
	case breaker.ToServer:
		return d.session.lookUpOnServer(d.ctx, table, d.deferLookup, domain)
	case breaker.AsTrial:
		query := Query{
			session:   d.session,
			request:   Request{Request: d.deferLookup},
			table:     table,
			forwarded: table.appendLookup(nil, d.deferLookup, domain),
		}
		return query.runTrial(trial)
	default:
		return wire.Reply{}, errServerFails
	}
}

// findServerTable returns the SQL or LDAP table for which a raft table answers in an outage, if there is one that this client may use.
func (s *Session) findServerTable(raftTable string) (t serverTable, ok bool) {
	// Either main.cf names the server's table, and the raft table is its fallback copy.
	for name, fallbackCopy := range s.site.Catalog.Copies() {
		if fallbackCopy.RaftTable == raftTable && s.service.MayForward(name) {
			return s.site.newServerTable(name, fallbackCopy), true
		}
	}
	// Or main.cf names the raft table, which was migrated from the server's table.
	return s.originalOf(raftTable)
}
