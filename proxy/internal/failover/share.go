package failover

// This file lets identical lookups share one answer of an SQL or LDAP server; package sharing explains when that is safe. Only a table
// with a fallback copy or a migrated table can take part, because the query of any other table is unknown.
//
// A lookup that finds no answer to share announces itself, so that identical ones can wait for it. It must then end the announcement,
// either with share or with withdrawAnnouncement.

import (
	"bytes"
	"slices"

	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/sharing"
	"postraft/proxy/internal/wire"
)

// sharedReply returns the reply to an identical lookup, or nil if this one must ask the server. If an identical lookup is under way, it
// waits briefly, or returns nonblock.ErrWouldBlock.
func (q *Query) sharedReply(mode nonblock.Mode) (reply []byte, err error) {
	if q.session.site.NoSharing || !q.table.config.IsShareable {
		return nil, nil
	}
	if q.announced != nil {
		return nil, nil // An earlier Run has announced this lookup, which must not wait for itself.
	}

	answers := &q.session.service.Caches.answers
	lookup := sharing.Lookup{Request: q.forwarded, Subject: q.session.search.Subject(q.request.Key)}
	if mode == nonblock.MayWait {
		reply, q.announced = answers.GetOrBegin(lookup)
		return reply, nil
	}
	if reply := answers.Get(lookup); reply != nil {
		return reply, nil
	}
	q.announced = answers.TryBegin(lookup)
	if q.announced == nil {
		return nil, nonblock.ErrWouldBlock
	}
	return nil, nil
}

// share offers an answer of the server to identical lookups.
func (q *Query) share(answer wire.Reply) {
	if q.announced != nil {
		isNegative := answer.Status == wire.NoKey || sharing.IsRefusal(answer.Value)
		q.announced.Finish(sharing.Answer{Reply: answer.Raw, IsNegative: isNegative})
		q.announced = nil
	}
	if answer.Status == wire.OK {
		q.session.NoteFound(q.request)
	}
}

// withdrawAnnouncement makes the lookups that are waiting for this one ask the server themselves.
func (q *Query) withdrawAnnouncement() {
	if q.announced != nil {
		q.announced.Abandon()
		q.announced = nil
	}
}

// NoteFound records that a lookup has found its key. If that proves an address or a domain valid, its misses in other tables can be shared,
// because they reject no mail. Not every table proves that: one of transports, for example, may have an answer for any address.
//
// A Query calls NoteFound for its own answers, so the caller needs to do that only after NotForwarded.
func (s *Session) NoteFound(lookup Request) {
	catalog := s.site.Catalog
	hasStandIns := len(catalog.Copies()) > 0 || len(catalog.Originals()) > 0
	if s.site.NoSharing || !hasStandIns {
		return
	}
	rule := catalog.Rule(s.service.Instance)
	if rule == nil {
		return
	}
	validating := rule.DomainTables
	if bytes.IndexByte(lookup.Key, '@') >= 0 {
		validating = rule.RecipientTables
	}
	if slices.Contains(validating, lookup.TableName) {
		s.service.Caches.answers.NoteExisting(lookup.Key, lookup.Arrived)
	}
}
