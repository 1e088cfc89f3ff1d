package proxy

// This file answers one request: it checks that the client may make it, and passes it to the backend of its table.

import (
	"errors"
	"time"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/proxy/internal/failover"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// A backend answers the five requests of proxymap(8) for one table and one client.
//
// A failure of the table is a reply with the status Retry or Config. An error means that the connection must end without a reply, upon
// which the client connects again and repeats its request.
type backend interface {
	open(r *request) (wire.Reply, error)

	// lookup may also return errInvalidKey, or nonblock.ErrWouldBlock. After the latter, it is called again with the same request.
	lookup(r *request, mode nonblock.Mode) (wire.Reply, error)

	update(r *request) (wire.Reply, error)
	delete(r *request) (wire.Reply, error)
	sequence(r *request) (wire.Reply, error)
}

// errInvalidKey means that a key cannot exist, because it must be UTF-8 and is not.
var errInvalidKey = errors.New("the key is not UTF-8")

// A request is a request in progress. It holds all its state, so the event loop can begin it and the connection's goroutine can finish it.
type request struct {
	wire.Request
	arrived time.Time
	table   *table // nil until its name is resolved

	query failover.Query // the progress of a request that is forwarded

	// The backend's reply to a lookup is kept, because the steps after it may have to wait too.
	backendReply    wire.Reply
	hasBackendReply bool
}

// answer returns the reply to a well-formed request. Its errors are nonblock.ErrWouldBlock, and those that end the connection.
func (s *session) answer(r *request, mode nonblock.Mode) (wire.Reply, error) {
	// Nearly all requests are lookups or cache updates, in a table that is already open. Any other one may have to wait, if only for the log.
	if r.table == nil {
		r.table = s.tables.find(r.Table)
	}
	if r.table != nil && r.Op == wire.Lookup {
		return s.lookup(r, mode)
	}
	if mode == nonblock.NoWait {
		if r.table != nil && r.Op == wire.Update && r.usesCache() {
			return r.table.cache.tryUpdate(r)
		}
		return wire.Reply{}, nonblock.ErrWouldBlock
	}

	r.table = s.tables.open(r.Table)
	switch {
	case r.Op.IsWrite() && !s.service.Write:
		return s.denyWrite(r), nil
	case r.table.isInvalid:
		s.counters.malformed.Add(1)
		return wire.Reply{Status: wire.Bad}, nil
	case r.table.isDenied:
		return s.denyTable(r.table)
	}

	switch r.Op {
	case wire.Open:
		return r.backend().open(r)
	case wire.Lookup:
		return s.lookup(r, mode)
	case wire.Update:
		return r.backend().update(r)
	case wire.Delete:
		if r.table.cache != nil && !r.usesCache() {
			return r.table.cache.deleteEverywhere(r)
		}
		return r.backend().delete(r)
	default:
		return r.backend().sequence(r)
	}
}

// lookup asks the backend for a key. "Not found" can make Postfix reject mail, so that answer must pass a check. In a cache, it only
// causes another probe or test.
func (s *session) lookup(r *request, mode nonblock.Mode) (wire.Reply, error) {
	if !r.hasBackendReply {
		reply, err := r.backend().lookup(r, mode)
		if errors.Is(err, errInvalidKey) {
			return wire.Reply{Status: wire.NoKey}, nil
		}
		if err != nil {
			return wire.Reply{}, err
		}
		r.backendReply = reply
		r.hasBackendReply = true
	}
	if r.backendReply.Status == wire.NoKey && !r.usesCache() && !r.table.isMissFinal {
		return s.checkMiss(r, mode)
	}
	return r.backendReply, nil
}

// checkMiss returns the reply to a lookup that has found nothing. That is Retry if an outdated table could cause a wrong rejection.
func (s *session) checkMiss(r *request, mode nonblock.Mode) (wire.Reply, error) {
	err := s.failover.CheckMiss(s.forwarding, r.resolved(), mode)
	if err == nil {
		return r.backendReply, nil
	}
	if errors.Is(err, nonblock.ErrWouldBlock) {
		return wire.Reply{}, err
	}

	s.warn("miss", r.table.name, "lookup in table %s: %v", r.table.name, err)
	// smtpd(8) does not cache a failed search for a recipient, so that deferral calls for no reload.
	if !errors.Is(err, stale.ErrUnknownRecipient) {
		s.noteDeferral(r)
	}
	return wire.Reply{Status: wire.Retry}, nil
}

// unavailable returns the reply for a table that cannot be asked now. An open succeeds nevertheless, because a client that got Retry would
// repeat it forever.
func (s *session) unavailable(r *wire.Request) wire.Reply {
	if r.Op != wire.Open {
		return wire.Reply{Status: wire.Retry}
	}
	kind := s.server.patterns.presumedKind(dict.TrimProxy(string(r.Table)))
	return wire.Reply{Status: wire.OK, Flags: withKind(r.InstanceFlags, kind)}
}

// withKind returns the flags of a client with the kind that its table really has: dict.Fixed or dict.Pattern.
func withKind(flags, kind dict.Flags) dict.Flags {
	return flags&^(dict.Fixed|dict.Pattern) | kind
}

// backend returns the backend that answers the request, whose table must be resolved.
func (r *request) backend() backend {
	if r.usesCache() {
		return r.table.cache
	}
	return r.table.backend
}

// resolved returns the request together with the names of its table.
func (r *request) resolved() failover.Request {
	return failover.Request{Request: &r.Request, Arrived: r.arrived, TableName: r.table.name, RaftTable: r.table.raftName}
}

// isInProgress is false for the zero request.
func (r *request) isInProgress() bool {
	return r.Raw != nil
}

// end releases what the request holds, and makes it the zero request.
func (r *request) end() {
	r.query.Close()
	*r = request{}
}
