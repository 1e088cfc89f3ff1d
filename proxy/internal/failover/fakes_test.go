package failover

// These fakes surround a Site in tests: an SQL server, and the stand-ins, which are the raft tables that answer while it is down.

import (
	"bytes"
	"context"
	"iter"
	"sync/atomic"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy/internal/wire"
)

// A fakeDatabase is an SQL server behind Postfix's own proxymap(8). It implements stock.Forwarder.
type fakeDatabase struct {
	value     string       // of the knownKey; empty if the server does not find it
	isFailing atomic.Bool  // all queries fail, except those for mysql:other
	failures  atomic.Int64 // how many queries have failed
}

func (d *fakeDatabase) Forward(_ context.Context, dst, request []byte) ([]byte, error) {
	reply := d.replyTo(request)
	return reply.Append(dst, &wire.Request{Op: wire.Lookup}), nil
}

func (d *fakeDatabase) replyTo(request []byte) wire.Reply {
	switch {
	case !bytes.Contains(request, []byte("@")):
		return wire.Reply{Status: wire.NoKey} // For a query with %d, Postfix answers such a key without the server.
	case d.isFailing.Load() && !bytes.Contains(request, []byte("mysql:other")):
		d.failures.Add(1)
		return wire.Reply{Status: wire.Retry}
	case bytes.Contains(request, []byte(knownKey)) && d.value != "":
		return wire.Reply{Status: wire.OK, Value: []byte(d.value)}
	default:
		return wire.Reply{Status: wire.NoKey}
	}
}

// queryDigest identifies the SQL query. A fallback copy answers only if it was filled for the query that the relay has.
const queryDigest = "digest of the query"

// A fakeCatalog is what the agent knows about the stand-ins. It implements Catalog. A test changes it only between two lookups.
type fakeCatalog struct {
	rule    *stale.Rule // says which "not found" makes Postfix reject a recipient
	content fakeCopy

	isEmptied       bool // the last sync has found the SQL tables without rows
	isOverridden    bool // an operator has given the knownKey a value that takes precedence over the server's
	isDeletedDomain bool // every key counts as a domain that was deleted recently
	isContradicted  bool // the server has given a background job other answers than the stand-ins have
	isLoginRefused  bool // the server has refused the login in Postfix's files to the agent
}

func newFakeCatalog() *fakeCatalog {
	return &fakeCatalog{
		rule:    &stale.Rule{Copies: []string{"aliases", "boxes", "other"}},
		content: fakeCopy{listedKeys: []string{knownKey}},
	}
}

func (c *fakeCatalog) Copies() fallback.Copies {
	copies := fallback.Copies{}
	for _, name := range []string{"aliases", "boxes", "other"} {
		copies["mysql:"+name] = fallback.Copy{RaftTable: name, QueryDigest: queryDigest, Server: "db", IsEmptied: c.isEmptied}
	}
	return copies
}

func (c *fakeCatalog) Originals() fallback.Originals {
	return fallback.Originals{"migrated": {Name: "mysql:migrated", Server: "db", IsEmptied: c.isEmptied}}
}

func (c *fakeCatalog) State(string) (fallback.Tables, error) {
	return &c.content, nil
}

func (c *fakeCatalog) Rule(string) *stale.Rule {
	return c.rule
}

func (c *fakeCatalog) IsOverridden(_ string, key []byte) bool {
	return c.isOverridden && string(key) == knownKey
}

func (c *fakeCatalog) IsDeletedDomain(string, []byte) bool {
	return c.isDeletedDomain
}

func (c *fakeCatalog) IsContradicted(fallback.Copy, []byte, fallback.Answer) bool {
	return c.isContradicted
}

func (c *fakeCatalog) IsLoginRefused(string) bool {
	return c.isLoginRefused
}

func (*fakeCatalog) CompareAnswers(_ fallback.Copy, _ []byte, _, _ fallback.Answer, _ error) {}

// A fakeCopy is the content of every fallback copy. It implements fallback.Tables.
type fakeCopy struct {
	listedKeys []string // what Entries yields; a Site tests the server with these
}

func (*fakeCopy) Lookup(_ string, key []byte) (value []byte, found bool, err error) {
	entries := map[string]string{
		"{definition}": queryDigest,
		knownKey:       "OK " + storedValue,

		// These entries say "not found" for all other keys.
		"{user}@{domain}": "NOKEY",
		"@{domain}":       "NOKEY",
		"{user}":          "NOKEY",
	}
	text, found := entries[string(key)]
	return []byte(text), found, nil
}

func (c *fakeCopy) Entries(string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for _, key := range c.listedKeys {
			if !yield([]byte(key), []byte("OK "+storedValue)) {
				return
			}
		}
	}
}
