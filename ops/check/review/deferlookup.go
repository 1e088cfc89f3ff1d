package review

// A route shows what Postfix would answer now, so it answers the defer lookup (package stale) as the proxymap server would.

import (
	"slices"

	"postraft/dict/fallback"
	"postraft/ops/route"
)

// withDeferLookup returns a tracer for an instance of this host whose defer lookup gets the answer that Postfix gets.
func (r *Reviewer) withDeferLookup(originals *originalAsker, tracer route.Tracer) route.Tracer {
	if r.config.Staleness == nil {
		return tracer
	}
	servers := tracedServers{originals: originals}
	if r.config.Fallbacks != nil {
		servers.copies = r.config.Fallbacks.Copies()
		servers.migrated = r.config.Fallbacks.Originals()
	}
	tracer.MayHaveMissedDomain = func(recipient string) bool {
		return r.config.Staleness.MayHaveMissedDomain(originals.instance.Config.Dir(), []byte(recipient), servers)
	}
	return tracer
}

// tracedServers implements stale.DomainServers with what a trace has seen. The trace has looked the recipient's domain up in all lists
// before it reaches the restrictions, so no server needs to be asked again.
type tracedServers struct {
	originals *originalAsker
	copies    fallback.Copies
	migrated  fallback.Originals
}

func (s tracedServers) HasMissedInOutage(raftTable string) bool {
	serverTable := s.serverTableOf(raftTable)
	return serverTable != "" && slices.Contains(s.originals.instance.UsedCopies(), serverTable)
}

func (s tracedServers) ConfirmsAbsence(raftTable string, _ []byte) bool {
	return s.serverTableOf(raftTable) != "" && !s.HasMissedInOutage(raftTable)
}

// serverTableOf returns the maptype:mapname of the SQL or LDAP table for which a raft table answers in an outage, or "".
func (s tracedServers) serverTableOf(raftTable string) string {
	for name, fallbackCopy := range s.copies {
		if fallbackCopy.Table == raftTable {
			return name
		}
	}
	return s.migrated[raftTable].Name
}
