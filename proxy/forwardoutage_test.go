package proxy_test

import (
	"net"
	"sync/atomic"
	"testing"

	"postraft/dict/fallback"
	"postraft/proxy"
)

// These tests forward lookups to the stock service, Postfix's own proxymap(8), while its database fails. The tables "aliases" and "boxes"
// are in that database. Each has a fallback copy (twoCopies), which answers during an outage. Postfix searches "boxes" last.
// A client calls warmUp so that the event loop forwards its next lookup.

const (
	copiedKey   = "ann@a.test" // the only address in the copies, which answer it with fromCopy
	newKey      = "new@a.test" // an address that the copies lack
	catchAllKey = "@a.test"    // the last key that Postfix tries before it rejects a recipient
)

// auditedCopies is twoCopies, and counts the answers that are compared with them.
type auditedCopies struct {
	twoCopies
	compared atomic.Int32
}

func (a *auditedCopies) CompareAnswers(_ fallback.Copy, _ []byte, _, _ fallback.Answer, _ error) {
	a.compared.Add(1)
}

// TestForward_ComparesWithCopy ensures that each answer of a healthy database is compared with the copy, which reveals an outdated one.
func TestForward_ComparesWithCopy(t *testing.T) {
	copies := &auditedCopies{}
	c := serveWithStock(t, proxy.Config{Catalog: copies}, echo).dial()
	c.warmUp("boxes")
	c.warmUp("aliases")
	if got := copies.compared.Load(); got != 2*warmUpLookups {
		t.Errorf("%d answers were compared, want all %d", got, 2*warmUpLookups)
	}
}

// disputedCopies is twoCopies with an auditor that knows by itself that all answers are outdated.
type disputedCopies struct {
	twoCopies
	lastCopied atomic.Value
}

func (d *disputedCopies) CompareAnswers(_ fallback.Copy, _ []byte, _, copied fallback.Answer, _ error) {
	d.lastCopied.Store(copied)
}

func (*disputedCopies) IsContradicted(fallback.Copy, []byte, fallback.Answer) bool { return true }

// TestForward_Auditor ensures that an auditor need not repeat the lookup in the copy, and that it can defer a key which Postfix has never
// looked up before.
func TestForward_Auditor(t *testing.T) {
	copies := &disputedCopies{}
	replyByKey := map[string]string{copiedKey: fromServer, newKey: retry}
	c := serveWithStock(t, proxy.Config{Catalog: copies}, func(conn net.Conn, key string) { writeReply(conn, replyByKey[key]) }).dial()
	c.send(lookupIn("aliases", copiedKey))
	c.want(fromServer)
	if got := copies.lastCopied.Load(); got != (fallback.Answer{Found: true, Value: "copied"}) {
		t.Errorf("the auditor has got %+v", got)
	}
	c.send(lookupIn("aliases", newKey))
	c.want(retry)
}

// TestForward_ServerFails ensures that a recipient is deferred, and not rejected, if a copy has answered a part of the search for it.
func TestForward_ServerFails(t *testing.T) {
	replyByKey := map[string]string{newKey: retry, catchAllKey: noKey}
	stock := func(conn net.Conn, key string) { writeReply(conn, replyByKey[key]) }
	c := serveWithStock(t, proxy.Config{Catalog: &auditedCopies{}}, stock).dial()
	c.warmUp("boxes")
	c.warmUp("aliases")

	// The database fails with retry, so the copy answers instead. Its miss is harmless so far, because Postfix searches on.
	c.send(lookupIn("aliases", newKey))
	c.want(noKey)

	// The database answers noKey, with which Postfix would reject the recipient. But the copy may have lacked a new alias, so the server
	// turns this last miss into retry.
	c.send(lookupIn("boxes", catchAllKey))
	c.want(retry)
}

// TestForward_ServerHangs ensures that the copy answers a lookup that gets no reply.
func TestForward_ServerHangs(t *testing.T) {
	t.Parallel()
	stock := func(conn net.Conn, _ string) { hang(conn) }
	c := serveWithStock(t, proxy.Config{Catalog: &auditedCopies{}}, stock).dial()
	c.warmUp("boxes")
	c.send(lookupIn("boxes", copiedKey))
	c.want(fromCopy)
}

// TestForward_BehindHungQuery ensures that a lookup in an unrelated table does not wait for a hung database. A stock process serves several
// connections, so that lookup can be stuck behind a hung query. The server must repeat it once it knows of the hang.
func TestForward_BehindHungQuery(t *testing.T) {
	t.Parallel()
	const unrelatedKey = "root"
	var attempts atomic.Int32
	stock := func(conn net.Conn, key string) {
		switch key {
		case unrelatedKey:
			if attempts.Add(1) == 1 {
				hang(conn) // Only the first attempt reaches the process that is stuck.
				return
			}
			echo(conn, key)
		default:
			hang(conn)
		}
	}
	h := serveWithStock(t, proxy.Config{Catalog: &auditedCopies{}}, stock)
	bystander := h.dial()
	bystander.warmUp("elsewhere")
	bystander.send(lookupIn("elsewhere", unrelatedKey))

	// This lookup makes the server discover the hang.
	c := h.dial()
	c.send(lookupIn("boxes", copiedKey))
	c.want(fromCopy)

	bystander.want(found(unrelatedKey))
}
