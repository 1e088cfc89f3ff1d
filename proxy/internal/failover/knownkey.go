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
	stored, err := s.Catalog.State(t.config.Table)
	if err != nil {
		return nil
	}
	position := int(t.health.failedKnownKeys.Load() % maxKnownKeys)
	var keys [][]byte
	for key := range s.Catalog.Copies().Resolving(stored).Entries(t.config.Table) {
		if !bytes.EqualFold(key, excluded) {
			keys = append(keys, bytes.Clone(key))
		}
		if len(keys) > position {
			break
		}
	}
	if len(keys) == 0 {
		return nil
	}
	return keys[position%len(keys)]
}

// knownLookup returns the lookup of a known key with the flags of a client's request, or nil if the table has no such key.
func (s *Site) knownLookup(t serverTable, clientRequest *wire.Request) *wire.Request {
	lookup := copyFlags(clientRequest)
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

// findLoginFailure tests the login that some tables share, with one lookup in the first table that can be tested. The lookup has the flags
// of a client's request, but another key. The result is that table if the lookup fails, and otherwise nil. The only error is ErrInterrupted.
func (s *Session) findLoginFailure(ctx context.Context, tables []serverTable, clientRequest *wire.Request) (*serverTable, error) {
	withTimeout, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	for _, table := range tables {
		key := s.site.nextKnownKey(table, clientRequest.Key)
		if key == nil {
			continue
		}

		// This uses the same connections as mail does. A new process of proxymap(8) might read another password from the table's file.
		list, err := s.service.Stock.Forward(withTimeout, nil, table.appendLookup(nil, clientRequest, key))
		if isInterrupted(ctx, err) {
			return nil, ErrInterrupted
		}
		status := wire.Retry
		if err == nil {
			status = wire.ParseReply(list, wire.Lookup).Status
		}

		switch status {
		case wire.OK, wire.NoKey:
			table.noteSuccessfulTrial()
			return nil, nil
		case wire.Retry:
			table.health.failedKnownKeys.Add(1)
			return &table, nil
		default:
			// proxymap(8) has refused the table without a login, for example because only another Postfix instance uses it.
		}
	}
	return nil, nil
}

// copyFlags returns a request without a key, which has the protocol version and the flags of another, and shares no memory with it.
func copyFlags(request *wire.Request) *wire.Request {
	return &wire.Request{
		Version:       request.Version,
		InstanceFlags: request.InstanceFlags,
		Flags:         request.Flags,
	}
}
