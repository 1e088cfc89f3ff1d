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

// nextKnownKey returns the key for the next test of a table, or nil if the table has none.
func (s *Site) nextKnownKey(t serverTable) []byte {
	// Each failure advances by one key, and the first key follows the last. A table with the keys a, b and c is tested with a, b, c, a.
	position := int(t.state.failedKnownKeys.Load() % maxKnownKeys)
	keys := s.firstKnownKeys(t.config.RaftTable, position+1)
	if len(keys) == 0 {
		return nil
	}
	return keys[position%len(keys)] // The table may have fewer keys than were asked for.
}

// firstKnownKeys returns up to limit keys from the raft table that has the copy of a server's table. It returns none if that is unreadable.
func (s *Site) firstKnownKeys(raftTable string, limit int) [][]byte {
	stored, err := s.Catalog.State(raftTable)
	if err != nil {
		return nil
	}
	// A copy may be stored in a form of its own. This view has the entries as Postfix would find them on the server.
	postfixView := s.Catalog.Copies().Resolving(stored)

	var keys [][]byte
	for key := range postfixView.Entries(raftTable) {
		keys = append(keys, bytes.Clone(key))
		if len(keys) == limit {
			break
		}
	}
	return keys
}

// knownLookup returns the lookup of a known key with the flags of a client's request, or nil if the table has no such key.
func (s *Site) knownLookup(t serverTable, clientRequest *wire.Request) *wire.Request {
	key := s.nextKnownKey(t)
	if key == nil {
		return nil
	}
	return &wire.Request{
		Version:       clientRequest.Version,
		InstanceFlags: clientRequest.InstanceFlags,
		Flags:         clientRequest.Flags,
		Key:           key,
	}
}

// probeKnownKey sends the result of knownLookup on a new connection, and says what that shows about the server.
func probeKnownKey(ctx context.Context, service stock.Forwarder, t serverTable, lookup *wire.Request) breaker.Outcome {
	_, diagnosis := probe(ctx, service, t.appendLookup(nil, lookup, lookup.Key))
	if diagnosis == breaker.Works || diagnosis == breaker.Unproven {
		return breaker.Works
	}
	t.state.failedKnownKeys.Add(1)
	return diagnosis
}
