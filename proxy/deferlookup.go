package proxy

// This file answers the defer lookup, proxy:raft:postraft.defer, with which smtpd(8) asks whether this relay may have missed the domain
// of a recipient. Package stale explains its answers.
//
// Invariant: Postfix never gets an error for this lookup, because an error at the head of the restrictions would defer all mail. So the
// table need not be listed in proxy_read_maps. That is safe, since it contains no data.

import (
	"postraft/dict"
	"postraft/dict/stale"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// A DomainChecker decides the answer of the defer lookup.
type DomainChecker interface {
	// MayHaveMissedDomain reports whether a rejection of a recipient must be temporary. instance is Service.Instance. It must not block
	// outside the methods of servers, and must not keep its arguments. It may be called more than once for the same lookup.
	MayHaveMissedDomain(instance string, recipient []byte, servers stale.DomainServers) bool
}

// deferLookup is the backend of the defer lookup for one client.
type deferLookup struct {
	session *session
}

// open presents a pattern table, so that Postfix looks up only the whole address, and none of its parts.
func (deferLookup) open(r *request) (wire.Reply, error) {
	return wire.Reply{Status: wire.OK, Flags: withKind(r.InstanceFlags, dict.Pattern)}, nil
}

// lookup answers "not found" or stale.DeferAction. The server first calls it with nonblock.NoWait, which settles most recipients without
// asking a database. ErrWouldBlock does not reach Postfix: it makes the server call lookup again, from a goroutine that may wait.
func (d deferLookup) lookup(r *request, mode nonblock.Mode) (wire.Reply, error) {
	s := d.session
	checker := s.server.cfg.Domains
	ctx := s.forwarding
	servers := s.failover.DomainServers(ctx, &r.Request, mode)
	if checker == nil || !checker.MayHaveMissedDomain(s.service.Instance, r.Key, servers) {
		return wire.Reply{Status: wire.NoKey}, nil
	}
	if mode == nonblock.NoWait {
		return wire.Reply{}, nonblock.ErrWouldBlock // A database may still confirm that the domain is foreign.
	}
	return wire.Reply{Status: wire.OK, Value: []byte(stale.DeferAction)}, nil
}

// The defer lookup has no entries to change or to list, so the other requests fail.

func (deferLookup) update(*request) (wire.Reply, error) {
	return wire.Reply{Status: wire.Config}, nil
}

func (deferLookup) delete(*request) (wire.Reply, error) {
	return wire.Reply{Status: wire.Config}, nil
}

func (deferLookup) sequence(*request) (wire.Reply, error) {
	return wire.Reply{Status: wire.Config}, nil
}
