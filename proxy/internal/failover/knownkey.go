package failover

// This file tests an SQL or LDAP server with a known key, which is one that the last sync has found there, such as ann@example.com.
//
// An invented key would prove nothing. Postfix answers some keys without contacting the server, and a query may fail for others. A known key
// reaches the server, so even "not found" shows that the server works. It can still fail by itself, for example if its result exceeds
// expansion_limit. So after each failure, the next test of that table uses another key.

import (
	"bytes"
	"context"

	"postraft/proxy/internal/breaker"
	"postraft/proxy/internal/stock"
	"postraft/proxy/internal/wire"
)

// maxKnownKeys is how many keys of a table take turns.
const maxKnownKeys = 64

// nextKnownKey returns the key for the next test of a table, or nil if the table has none besides the excluded one, which may be nil.
func (s *Site) nextKnownKey(t serverTable, excluded []byte) []byte {
	// Each failure advances by one key, and the first key follows the last. A table with the keys a, b and c is tested with a, b, c, a.
	position := int(t.health.failedKnownKeys.Load() % maxKnownKeys)
	keys := s.firstKnownKeys(t.config.Table, position+1, excluded)
	if len(keys) == 0 {
		return nil
	}
	return keys[position%len(keys)] // The table may have fewer keys than were asked for.
}

// firstKnownKeys returns up to limit keys from the raft table that has the copy of a server's table. It returns none if that is unreadable.
func (s *Site) firstKnownKeys(raftTable string, limit int, excluded []byte) [][]byte {
	stored, err := s.Catalog.State(raftTable)
	if err != nil {
		return nil
	}
	// A copy may be stored in a form of its own. This view has the entries as Postfix would find them on the server.
	postfixView := s.Catalog.Copies().Resolving(stored)

	var keys [][]byte
	for key := range postfixView.Entries(raftTable) {
		if !bytes.EqualFold(key, excluded) {
			keys = append(keys, bytes.Clone(key))
		}
		if len(keys) == limit {
			break
		}
	}
	return keys
}

// knownLookup returns the lookup of a known key with the flags of a client's request, or nil if the table has no such key.
func (s *Site) knownLookup(t serverTable, clientRequest *wire.Request) *wire.Request {
	lookup := requestWithoutKey(clientRequest)
	lookup.Key = s.nextKnownKey(t, nil)
	if lookup.Key == nil {
		return nil
	}
	return lookup
}

// probeKnownKey sends the result of knownLookup on a new connection, and says what that shows about the server.
func probeKnownKey(ctx context.Context, service stock.Forwarder, t serverTable, lookup *wire.Request) breaker.Outcome {
	_, diagnosis := probe(ctx, service, t.appendLookup(nil, lookup, lookup.Key))
	if diagnosis == breaker.Works || diagnosis == breaker.Unproven {
		return breaker.Works
	}
	t.health.failedKnownKeys.Add(1)
	return diagnosis
}

// A loginResult says what a lookup of a known key has shown about Postfix's login to a server.
type loginResult int

const (
	loginUntestable loginResult = iota // each table lacks a known key, or is refused by proxymap(8)
	loginWorks
	loginFails           // proxymap(8) has replied that the lookup failed
	loginTestUnanswered  // there was no reply in time, for example because a dump has locked the table
	loginTestInterrupted // the lookup was given up for a reason that says nothing about the server
)

// testLogin tests the login that some tables share, with one lookup in the first table that can be tested. It returns that table, if any,
// and records the result in its health. The lookup has the flags of a client's request, but another key.
func (s *Session) testLogin(ctx context.Context, tables []serverTable, clientRequest *wire.Request) (loginResult, serverTable) {
	withTimeout, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	for _, table := range tables {
		key := s.site.nextKnownKey(table, clientRequest.Key)
		if key == nil {
			continue
		}

		// This uses the same connections as mail does. A new process of proxymap(8) might read another password from the table's file.
		reply, err := s.service.Stock.Forward(withTimeout, nil, table.appendLookup(nil, clientRequest, key))
		if isInterrupted(ctx, err) {
			return loginTestInterrupted, serverTable{}
		}
		if err != nil {
			table.health.failedKnownKeys.Add(1)
			return loginTestUnanswered, table
		}

		switch wire.ParseReply(reply, wire.Lookup).Status {
		case wire.OK, wire.NoKey:
			table.noteSuccessfulTrial()
			return loginWorks, table
		case wire.Retry:
			table.health.failedKnownKeys.Add(1)
			return loginFails, table
		default:
			// proxymap(8) has refused the table without a login, for example because only another Postfix instance uses it.
		}
	}
	return loginUntestable, serverTable{}
}

// requestWithoutKey returns a request that has only the protocol version and the flags of another, and shares no memory with it.
func requestWithoutKey(request *wire.Request) *wire.Request {
	return &wire.Request{
		Version:       request.Version,
		InstanceFlags: request.InstanceFlags,
		Flags:         request.Flags,
	}
}
