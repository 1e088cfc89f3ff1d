package failover

// This file reads a fallback copy: a replicated table that stores the answers of an SQL or LDAP table, such as mysql:/etc/postfix/boxes.cf.
// The copy answers Postfix while the database server is down. A periodic sync fills it, and package fallback decodes what it stores.

import (
	"errors"
	"fmt"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

var errCopyUnavailable = errors.New("its fallback copy is unavailable")

// A copyStandIn implements StandIn with a fallback copy.
type copyStandIn struct {
	session *Session
	copy    fallback.Copy
}

// IsUsable implements StandIn.
func (s *copyStandIn) IsUsable() bool {
	if s.copy.IsDistrusted {
		return false // The copy keeps differing from the server even after a sync, so it was filled from other data.
	}
	tables, err := s.session.site.Catalog.State(s.copy.RaftTable)
	if err != nil {
		return false
	}
	// A copy has the zero state if it was never filled, or was filled for another SQL or LDAP query than this relay has.
	return s.copy.State(tables) != fallback.State{}
}

// Key implements StandIn. It folds the key as proxymap(8) does before it sends a query.
func (s *copyStandIn) Key(lookup *wire.Request) []byte {
	if lookup.Flags&dict.FoldFix == 0 {
		return lookup.Key
	}
	onlyASCII := !lookup.WantsUTF8()
	return dict.AppendFoldAs(s.session.keyBuffer[:0], lookup.Key, onlyASCII)
}

// Find implements StandIn. It never blocks.
func (s *copyStandIn) Find(lookup *wire.Request, _ nonblock.Mode) (value []byte, found bool, err error) {
	tables, err := s.session.site.Catalog.State(s.copy.RaftTable)
	if err != nil {
		return nil, false, fmt.Errorf("%w: %w", errCopyUnavailable, err)
	}
	answer, err := s.copy.Lookup(tables, s.Key(lookup))
	if err != nil {
		return nil, false, err
	}
	return []byte(answer.Value), answer.Found, nil
}
