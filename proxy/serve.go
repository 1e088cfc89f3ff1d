package proxy

import (
	"context"
	"errors"
	"unicode/utf8"

	"postraft/dict"
)

// answerRequest answers one attribute list. raw are its bytes; c.list has it parsed. It returns false if the connection
// must end without a reply.
func (c *conn) answerRequest(raw []byte) bool {
	r := &c.req
	if !c.parseRequest() {
		return true
	}
	if c.svc.RetryAll {
		c.noteDeferral()
		c.replyUnavailable(dict.TrimProxy(string(r.table)))
		return true
	}
	t := c.table(r.table)
	switch {
	case (r.op == opUpdate || r.op == opDelete) && !c.svc.Write:
		t.counters.denied.Add(1)
		c.warn("read-only", t.name, "refusing %s %s request on non-proxywrite service", shortened(t.name), r.op)
		c.reply(statusDeny, nil, nil)
	case t.invalid:
		c.counters.malformed.Add(1)
		c.reply(statusBad, nil, nil)
	case t.denied:
		t.counters.denied.Add(1)
		if !c.deny(t) {
			return false
		}
		c.reply(statusDeny, nil, nil)
	case !t.isRaft():
		return c.forward(t, raw)
	case r.op == opLookup:
		return c.serveLookup(t)
	default:
		c.serveTable(t)
	}
	return true
}

// parseRequest makes c.req of c.list. It returns false if that is no valid request; then it has replied as proxymap(8) does.
func (c *conn) parseRequest() bool {
	r := &c.req
	switch r.parse(&c.list, c.svc.Postfix311) {
	case parseOK:
		return true
	case parseNotRequest:
		c.warn("malformed", "", "attribute list without a request, from process %d", c.pid)
	case parseUnknown:
		c.warn("malformed", "", "request with an unknown name, from process %d", c.pid)
		c.out = appendEnd(appendUint(c.out, "status", uint32(statusBad)))
	case parseMalformed:
		c.warn("malformed", "", "malformed %s request, from process %d", r.op, c.pid)
		c.reply(statusBad, nil, nil)
	}
	c.counters.malformed.Add(1)
	return false
}

func (c *conn) reply(s status, key, value []byte) { c.out = c.req.appendReply(c.out, s, key, value) }

// replyUnavailable replies for a table that cannot be asked now. An open is OK nevertheless, because RETRY is no valid
// reply to it.
func (c *conn) replyUnavailable(table string) {
	if r := &c.req; r.op == opOpen {
		r.flags = r.instanceFlags&^(dict.Fixed|dict.Pattern) | c.s.kindOf(table)
		c.reply(statusOK, nil, nil)
		return
	}
	c.reply(statusRetry, nil, nil)
}

// noteDeferral calls Service.Deferred if the request is a lookup.
func (c *conn) noteDeferral() {
	if c.req.op == opLookup && c.svc.Deferred != nil {
		c.svc.Deferred()
	}
}

// serveTable answers a request other than a lookup in a raft table.
func (c *conn) serveTable(t *table) {
	r := &c.req
	var key, value []byte
	var s status
	t.counters.asked.Store(c.arrived.Unix())
	switch r.op {
	case opOpen:
		c.openTable(t)
		return
	case opUpdate:
		s = c.update(t)
	case opDelete:
		s = c.delete(t)
	case opSequence:
		key, value, s = c.sequence(t)
	}
	c.countResult(t, s)
	c.reply(s, key, value)
}

// openTable replies to an open with the flags of the table: those that the client wants, the real kind (fixed or
// pattern), and UTF8Active if this server checks for UTF-8. Since Postfix 3.11 clients leave that check to a server
// that sets UTF8Active.
func (c *conn) openTable(t *table) {
	r, kind := &c.req, t.handle.Kind()
	if kind == dict.Fixed && !c.exists(t) {
		kind = c.s.kindOf(t.name)
	} else if c.s.patterns.note(t.name, kind) {
		c.saving.Go(c.savePatterns)
	}
	r.flags = r.instanceFlags&^(dict.Fixed|dict.Pattern) | kind
	if r.postfix311 && r.flags&dict.UTF8Request != 0 && c.svc.SMTPUTF8 {
		r.flags |= dict.UTF8Active
	}
	c.reply(statusOK, nil, nil)
	if c.svc.Write {
		c.createTable(t)
	}
}

// createTable creates the raft table if it does not exist. The client receives the reply to its open first, because that
// must not wait for a leader.
func (c *conn) createTable(t *table) {
	if _, _, err := t.handle.Lookup(nil); !errors.Is(err, dict.ErrNoTable) || !c.flush() {
		return
	}
	ctx, cancel := c.writeContext(t)
	defer cancel()
	if err := t.handle.Create(ctx); err != nil {
		c.warn("create", t.name, "cannot create table %s yet: %v", t.name, err)
	}
}

// lookupKey returns the key of the request, folded to lower case if the client asks for that. valid is false if the key
// must be UTF-8 and is not.
func (c *conn) lookupKey(t *table) (key []byte, valid bool) {
	if !c.hasValidKey() {
		c.warn("key", t.name, "ignored a key that is not UTF-8, for table %s", t.name)
		return nil, false
	}
	return c.foldedKey(t), true
}

func (c *conn) hasValidKey() bool {
	return !c.req.wantsUTF8() || utf8.Valid(c.req.key)
}

// foldedKey returns the key of the request, folded to lower case if the client asks for that.
func (c *conn) foldedKey(t *table) []byte {
	r := &c.req
	if r.flags&dict.FoldFix == 0 || t.handle.Kind()&dict.Fixed == 0 {
		return r.key
	}
	if f, ok := t.handle.(dict.Folder); ok {
		c.fold = f.AppendFold(c.fold[:0], r.key)
	} else {
		c.fold = dict.AppendFold(c.fold[:0], r.key)
	}
	return c.fold
}

// writeContext returns a context with the deadline for a write to the table.
func (c *conn) writeContext(t *table) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), min(c.s.cfg.WriteTimeout, t.handle.WriteWithin()))
}

// serveLookup answers a lookup in a raft table. Like forward, it returns false if the connection must end without a reply.
func (c *conn) serveLookup(t *table) bool {
	if request := c.lookupForOriginal(t); request != nil {
		return c.forward(t, request)
	}
	c.answerFromTable(t)
	return true
}

// answerFromTable answers a lookup from the entries of a raft table.
func (c *conn) answerFromTable(t *table) {
	key, valid := c.lookupKey(t)
	if !valid {
		c.answerLookup(t, statusNoKey, nil)
		return
	}
	value, found, err := c.find(t, key)
	switch {
	case err != nil:
		c.answerLookup(t, c.errorStatus(t, err), nil)
	case !found:
		c.answerLookup(t, c.missStatus(t), nil)
	case c.req.wantsUTF8() && !utf8.Valid(value):
		c.warn("value", t.name, "value that is not UTF-8, in table %s", t.name)
		c.answerLookup(t, statusConfig, nil)
	default:
		c.noteFound(t)
		c.answerLookup(t, statusOK, value)
	}
}

// answerLookup counts the result of a lookup in a raft table, and appends the reply.
func (c *conn) answerLookup(t *table, s status, value []byte) {
	t.counters.asked.Store(c.arrived.Unix())
	c.countResult(t, s)
	c.reply(s, nil, value)
}

// find looks up a key. proxymap(8) obeys NoRegSub only among the flags with which it opens a table. Clients before Postfix 3.11
// do not send it there, so they get the rules with $number.
func (c *conn) find(t *table, key []byte) (value []byte, found bool, err error) {
	if f, ok := t.handle.(dict.FlagReader); ok {
		return f.LookupFlags(key, c.req.instanceFlags)
	}
	return t.handle.Lookup(key)
}

func (c *conn) update(t *table) status {
	key, valid := c.lookupKey(t)
	if !valid || c.req.wantsUTF8() && !utf8.Valid(c.req.value) {
		return statusOK // Postfix's own tables ignore such an update too
	}
	c.s.cursors.forget(c.cursorKey(t), key)
	ctx, cancel := c.writeContext(t)
	defer cancel()
	err := t.handle.Update(ctx, key, c.req.value)
	if errors.Is(err, dict.ErrNoTable) { // it was dropped after the client had opened it
		if err = t.handle.Create(ctx); err == nil {
			err = t.handle.Update(ctx, key, c.req.value)
		}
	}
	if err != nil {
		return c.errorStatus(t, err)
	}
	return statusOK
}

func (c *conn) delete(t *table) status {
	key, valid := c.lookupKey(t)
	if !valid {
		return statusOK
	}
	ctx, cancel := c.writeContext(t)
	defer cancel()
	var found bool
	var err error
	if seen, ok := c.s.cursors.lastSeen(c.cursorKey(t), key); ok {
		found, err = t.handle.DeleteIf(ctx, key, seen)
	} else {
		found, err = t.handle.Delete(ctx, key)
	}
	switch {
	case err != nil:
		return c.errorStatus(t, err)
	case !found:
		return statusNoKey
	}
	return statusOK
}

func (c *conn) cursorKey(t *table) cursorKey { return cursorKey{c.svc.Name, c.pid, t.name} }

func (c *conn) sequence(t *table) (key, value []byte, s status) {
	var last []byte
	if c.req.next {
		var atEnd bool
		if last, atEnd = c.s.cursors.get(c.cursorKey(t)); atEnd {
			return nil, nil, statusNoKey
		}
	}
	key, value, found, err := t.handle.Next(last)
	if err != nil {
		return nil, nil, c.errorStatus(t, err)
	}
	c.s.cursors.set(c.cursorKey(t), key, value, !found)
	if !found {
		return nil, nil, statusNoKey
	}
	return key, value, statusOK
}

// errorStatus logs an error of a table and returns the status for it. An error is RETRY unless it is known to last.
func (c *conn) errorStatus(t *table, err error) status {
	advice := ""
	if errors.Is(err, dict.ErrNoTable) {
		advice = "; postraft status shows how to create or restore it"
	}
	c.warn("failed", t.name, "%s in table %s failed: %v%s", c.req.op, t.name, err, advice)
	if !errors.Is(err, dict.ErrRetry) && (errors.Is(err, dict.ErrConfig) || errors.Is(err, dict.ErrBadSource)) {
		return statusConfig
	}
	c.noteDeferral()
	return statusRetry
}
