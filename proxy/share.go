package proxy

// This file connects the lookups that are forwarded to the stock service with package sharing, which lets identical ones share an answer.
// Only a table whose fallback copy says that its query is plain takes part, because the query of any other table is unknown.
//
// A shared reply is treated like one of the stock service, so a miss still becomes RETRY where it could reject a new recipient (miss.go).

import (
	"bytes"
	"slices"

	"postraft/proxy/internal/sharing"
)

// sharedLookup describes the current request, whose bytes are raw. ok is false unless that is a lookup which may share an answer.
func (c *conn) sharedLookup(t *table, raw []byte) (lookup sharing.Lookup, ok bool) {
	if !c.sharesAnswers() || c.req.op != opLookup || !c.s.cfg.Fallbacks.Copies()[t.name].IsShareable {
		return sharing.Lookup{}, false
	}
	return sharing.Lookup{Request: raw, Subject: c.search.Subject(c.req.key)}, true
}

func (c *conn) sharesAnswers() bool {
	return !c.s.cfg.NoSharing && c.s.cfg.Fallbacks != nil && len(c.s.cfg.Fallbacks.Copies()) > 0
}

// answerShared answers the current request with a shared reply, for which it may wait briefly. If there is none, it returns false, and
// the caller must ask the server.
func (c *conn) answerShared(t *table, raw []byte) bool {
	lookup, ok := c.sharedLookup(t, raw)
	if !ok || c.query != nil { // The event loop may have announced the query already.
		return false
	}
	reply, query := c.svc.answers.GetOrBegin(lookup)
	if reply == nil {
		c.query = query
		return false
	}
	c.relay(t, append(c.out, reply...))
	return true
}

// answerSharedInline is answerShared for the event loop. It neither waits nor announces a query, and leaves a miss that must be deferred.
func (c *conn) answerSharedInline(t *table, raw []byte) bool {
	lookup, ok := c.sharedLookup(t, raw)
	if !ok {
		return false
	}
	reply := c.svc.answers.Get(lookup)
	if reply == nil || len(c.out)+len(reply) > maxInlineReplies {
		return false
	}
	if parseStockReply(reply).status == statusNoKey && c.checkMiss(t) != nil {
		return false
	}
	c.out = append(c.out, reply...)
	return true
}

// announceInline announces the lookup in c.in, which the event loop is about to forward. It returns false if the lookup should wait for an
// identical one instead, which only the connection's goroutine can do.
func (c *conn) announceInline(t *table) (shouldForward bool) {
	lookup, ok := c.sharedLookup(t, c.in)
	if !ok {
		return true
	}
	c.query = c.svc.answers.TryBegin(lookup)
	return c.query != nil
}

// share offers a reply of the stock service, whose bytes are raw, to identical lookups.
func (c *conn) share(t *table, reply stockReply, raw []byte) {
	if c.req.op != opLookup || !reply.isAnswer() {
		return
	}
	if c.query != nil {
		c.query.Finish(sharing.Answer{Reply: raw, IsNegative: reply.status == statusNoKey || sharing.IsRefusal(reply.value)})
		c.query = nil
	}
	if reply.status == statusOK {
		c.noteFound(t)
	}
}

// abandonQuery ends the announced query if it has got no answer.
func (c *conn) abandonQuery() {
	if c.query != nil {
		c.query.Abandon()
		c.query = nil
	}
}

// noteFound records that the key of the current lookup exists, if the table that has found it is one that makes it valid. A table of
// transports, for example, may have an answer for any address.
func (c *conn) noteFound(t *table) {
	if !c.sharesAnswers() {
		return
	}
	rule := c.outageRule()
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
