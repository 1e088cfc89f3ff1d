package failover

// While its server is down, a list of domains is answered by a stand-in, which may lack a new domain. smtpd(8) remembers that answer, and
// does not look the domain up again when the sender retries. So after such a miss, only the server can show that a domain is foreign.
// This file gives the defer lookup (package stale) the means to ask it.

import (
	"context"
	"time"

	"postraft/dict/stale"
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

func (d domainServers) HasMissedInOutage(raftTable string) bool {
	since := time.Now().Add(-stale.NewDomainTime)
	misses := &d.session.site.standInMisses
	return misses.hasAnyMissSince(since) && misses.table(raftTable).isAfter(since)
}

func (d domainServers) ConfirmsAbsence(raftTable string, domain []byte) bool {
	if d.mode == nonblock.NoWait {
		return false
	}
	s := d.session
	table, hasServer := s.serverTableBehind(raftTable)
	if !hasServer || !table.isHealthy() || s.site.isLoginRefused(table) {
		return false
	}
	unlessHung, stop := s.cancelIfHung(d.ctx, table, d.deferLookup)
	defer stop()
	reply, err := s.service.Stock.Forward(unlessHung, nil, table.appendLookup(nil, d.deferLookup, domain))
	return err == nil && wire.ParseReply(reply, wire.Lookup).Status == wire.NoKey
}

// serverTableBehind returns the SQL or LDAP table for which a raft table is the stand-in, if there is one that this client may use.
func (s *Session) serverTableBehind(raftTable string) (t serverTable, ok bool) {
	for name, fallbackCopy := range s.site.Catalog.Copies() {
		if fallbackCopy.Table == raftTable && s.service.MayForward(name) {
			return s.site.newServerTable(name, fallbackCopy), true
		}
	}
	return s.originalOf(raftTable)
}
