package proxy

// This file connects the lookups that are forwarded to the stock service with package sharing, which lets identical ones share an answer.
// Only a table that has a fallback copy or an original can take part, because the SQL or LDAP query of any other table is unknown.
//
// A flight is a lookup that is on its way to the server, and for whose answer identical lookups wait. A connection has at most one, in
// conn.flight, and must end it before its next request:
//
//	it begins in      answerShared, on the connection's goroutine, or beginFlightInline, on the event loop
//	it ends in        share, if the server has answered, and otherwise in abandonFlight, which the goroutine defers
//
// If the event loop hands a slow lookup over to the goroutine, the flight goes with it.
//
// A shared reply is treated like one of the stock service, so a miss still becomes RETRY where it could reject a new recipient (miss.go).

import (
	"bytes"
	"slices"

	"postraft/proxy/internal/sharing"
)

// sharedLookup describes the current request, for which the stock service would get raw. ok is false unless it may share an answer.
func (c *conn) sharedLookup(t *table, raw []byte) (lookup sharing.Lookup, ok bool) {
	if !c.sharesAnswers() || c.req.op != opLookup || !c.isShareable(t) {
		return sharing.Lookup{}, false
	}
	return sharing.Lookup{Request: raw, Subject: c.search.Subject(c.req.key)}, true
}

func (c *conn) sharesAnswers() bool {
	if c.s.cfg.NoSharing || c.s.cfg.Fallbacks == nil {
		return false
	}
	return len(c.s.cfg.Fallbacks.Copies()) > 0 || len(c.s.originals()) > 0
}

func (c *conn) isShareable(t *table) bool {
	if t.isRaft() {
		return c.s.originals()[t.raftName].IsShareable
	}
	return c.s.cfg.Fallbacks.Copies()[t.name].IsShareable
}

// answerShared answers the current request with a shared reply, for which it may wait briefly. If there is none, the caller must ask the
// server, and a flight may have begun.
func (c *conn) answerShared(t *table, raw []byte) (isAnswered bool) {
	if c.flight != nil {
		return false // The event loop has begun the flight, so this lookup would wait for itself.
	}
	lookup, ok := c.sharedLookup(t, raw)
	if !ok {
		return false
	}
	reply, flight := c.svc.answers.GetOrBegin(lookup)
	if reply == nil {
		c.flight = flight
		return false
	}
	c.relay(t, append(c.out, reply...))
	return true
}

// answerSharedInline is answerShared for the event loop. It neither waits nor begins a flight, and leaves a miss that must be deferred.
func (c *conn) answerSharedInline(t *table, raw []byte) (isAnswered bool) {
	lookup, ok := c.sharedLookup(t, raw)
	if !ok {
		return false
	}
	reply := c.svc.answers.Get(lookup)
	if reply == nil || len(c.out)+len(reply) > maxInlineReplies {
		return false
	}
	return c.answerInlineWith(t, reply)
}

// An inlineStep is what the event loop does next with a lookup.
type inlineStep int

const (
	forwardInline    inlineStep = iota + 1
	leaveToGoroutine            // it should wait for an identical lookup, and the event loop must not wait
)

// beginFlightInline begins a flight for the current lookup, if that may share its answer and no identical one is under way.
func (c *conn) beginFlightInline(t *table, raw []byte) inlineStep {
	lookup, ok := c.sharedLookup(t, raw)
	if !ok {
		return forwardInline
	}
	c.flight = c.svc.answers.TryBegin(lookup)
	if c.flight == nil {
		return leaveToGoroutine
	}
	return forwardInline
}

// share ends the flight with a reply of the stock service, whose bytes are raw, unless that reply is a failure.
func (c *conn) share(t *table, reply stockReply, raw []byte) {
	if c.req.op != opLookup || !reply.isAnswer() {
		return
	}
	if c.flight != nil {
		c.flight.Finish(sharing.Answer{Reply: raw, IsNegative: reply.status == statusNoKey || sharing.IsRefusal(reply.value)})
		c.flight = nil
	}
	if reply.status == statusOK {
		c.noteFound(t)
	}
}

// abandonFlight ends a flight that has got no answer, so that no lookup keeps waiting for it.
func (c *conn) abandonFlight() {
	if c.flight != nil {
		c.flight.Abandon()
		c.flight = nil
	}
}

// noteFound records that the key of the current lookup exists, if the table that has found it is one that makes it valid. A table of
// transports, for example, may have an answer for any address.
func (c *conn) noteFound(t *table) {
	if !c.sharesAnswers() {
		return
	}
	rule := c.s.cfg.Fallbacks.Rule(c.svc.Instance)
	if rule == nil {
		return
	}
	validating := rule.DomainTables
	if bytes.IndexByte(c.req.key, '@') >= 0 {
		validating = rule.RecipientTables
	}
	if slices.Contains(validating, t.name) {
		c.svc.answers.NoteExisting(c.req.key, c.arrived)
	}
}
