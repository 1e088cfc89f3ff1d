package review

// A trace shows what Postfix would do with a message now. Its restrictions may contain the defer lookup (package stale), which makes a
// rejection temporary if the relay may have missed the recipient's domain. This file lets the trace answer that lookup.
//
// The answer depends on whether the SQL and LDAP servers that list domains are up. No server needs to be asked, because the trace has
// already looked up the domain in each of them when it reaches the restrictions.

import (
	"slices"

	"postraft/ops/relays/mta"
	"postraft/ops/route"
)

// withDeferLookup returns the tracer of a Postfix instance on this host, extended to answer the defer lookup.
func (r *Reviewer) withDeferLookup(instance *mta.Instance, tracer route.Tracer) route.Tracer {
	staleness := r.config.Staleness
	if staleness == nil {
		return tracer
	}
	servers := tracedServers{instance: instance, serverTables: r.serverTablesByRaftTable()}
	tracer.MayHaveMissedDomain = func(recipient string) bool {
		return staleness.MayHaveMissedDomain(instance.Config.Dir(), []byte(recipient), servers)
	}
	return tracer
}

// serverTablesByRaftTable maps each raft table that answers during an outage to its SQL or LDAP table, for example "domains" to
// "mysql:/etc/postfix/domains.cf". The raft table was either migrated from that table, or is its fallback copy.
func (r *Reviewer) serverTablesByRaftTable() map[string]string {
	fallbacks := r.config.Fallbacks
	if fallbacks == nil {
		return nil
	}
	serverTables := map[string]string{}
	for raftTable, migratedFrom := range fallbacks.Originals() {
		serverTables[raftTable] = migratedFrom.Name
	}
	for serverTable, fallbackCopy := range fallbacks.Copies() {
		serverTables[fallbackCopy.RaftTable] = serverTable
	}
	return serverTables
}

// tracedServers implements stale.DomainServers from the lookups that a trace has made so far.
type tracedServers struct {
	instance     *mta.Instance     // records which servers have failed during the trace
	serverTables map[string]string // by raft table
}

// HasRecentFallbackMiss is called only for a domain that no table has. So if a raft table has answered for its server, that was a miss.
func (s tracedServers) HasRecentFallbackMiss(raftTable string) bool {
	serverTable := s.serverTables[raftTable]
	return serverTable != "" && s.hasFailed(serverTable)
}

// ConfirmsAbsence is also called only for a domain that no table has. So a server that has not failed has answered "not found".
func (s tracedServers) ConfirmsAbsence(raftTable string, _ []byte) bool {
	serverTable := s.serverTables[raftTable]
	return serverTable != "" && !s.hasFailed(serverTable)
}

// hasFailed reports whether a lookup of the trace in an SQL or LDAP table has failed, so that its raft table has answered instead.
func (s tracedServers) hasFailed(serverTable string) bool {
	return slices.Contains(s.instance.UsedCopies(), serverTable)
}
