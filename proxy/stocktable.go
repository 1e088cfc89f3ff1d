package proxy

import (
	"postraft/proxy/internal/failover"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// A stockTable is the backend of a table that is not a raft table, such as unix:passwd.byname or mysql:/etc/postfix/boxes.cf. It forwards
// all five requests to the stock service, which is Postfix's own proxymap(8), and passes the replies on unchanged.
//
// The requests go through package failover, which lets the table's fallback copy, if it has one, answer while the database is down.
type stockTable struct {
	session *session
}

func (t stockTable) open(r *request) (wire.Reply, error) {
	result, err := t.forward(r, nonblock.MayWait)
	if err != nil {
		return wire.Reply{}, err
	}
	if result.Origin != failover.FromStock {
		return t.session.unavailable(&r.Request), nil // An open must succeed even if the stock service does not reply.
	}
	return result.Reply, nil
}

func (t stockTable) lookup(r *request, mode nonblock.Mode) (wire.Reply, error) {
	result, err := t.forward(r, mode)
	if err != nil {
		return wire.Reply{}, err
	}
	// "postraft status" lists the tables whose failures reach Postfix. A table whose fallback copy is in use is reported elsewhere.
	if result.Origin == failover.FromStock || result.Origin == failover.FromNobody {
		t.session.server.failing.note(t.session.service.Instance, r.table.name, result.Reply.Status)
	}
	return result.Reply, nil
}

func (t stockTable) update(r *request) (wire.Reply, error) {
	result, err := t.forward(r, nonblock.MayWait)
	return result.Reply, err
}

func (t stockTable) delete(r *request) (wire.Reply, error) {
	result, err := t.forward(r, nonblock.MayWait)
	return result.Reply, err
}

func (t stockTable) sequence(r *request) (wire.Reply, error) {
	result, err := t.forward(r, nonblock.MayWait)
	return result.Reply, err
}

func (t stockTable) forward(r *request, mode nonblock.Mode) (failover.Result, error) {
	if !r.query.IsStarted() {
		r.query.StartStock(t.session.failover, r.resolved())
	}
	return t.session.runQuery(r, mode)
}

// runQuery continues the query of a request. Once that has a result, runQuery counts it, and logs a failure.
func (s *session) runQuery(r *request, mode nonblock.Mode) (failover.Result, error) {
	result, err := r.query.Run(s.forwarding, mode)
	if err != nil {
		return failover.Result{}, err
	}

	name := r.table.name
	isLookupInOutage := result.Origin == failover.FromStandIn && r.Op == wire.Lookup
	switch {
	case result.Origin == failover.FromStock:
		s.counters.passed.Add(1)
	case result.Origin == failover.FromNobody:
		s.counters.notPassed.Add(1)
		s.warn("forward", name, "no answer for table %s from the stock proxymap(8): %v", name, result.Cause)
		s.noteDeferral(r)
	case isLookupInOutage && result.Cause != nil:
		s.warn("copy defers", name, "the server of table %s fails, and %v", result.ServerTable, result.Cause)
		s.noteDeferral(r)
	case isLookupInOutage:
		s.warn("copy answers", name, "the server of table %s fails, so its fallback copy answers", result.ServerTable)
	}
	return result, nil
}
