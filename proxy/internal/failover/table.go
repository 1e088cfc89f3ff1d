package failover

import (
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/proxy/internal/wire"
)

// A serverTable is an SQL or LDAP table that has a stand-in.
// Each request gets a new one from the Catalog, so a changed configuration applies to open connections too.
type serverTable struct {
	name      string        // the maptype:mapname under which Postfix's own proxymap(8) knows it
	config    fallback.Copy // names the stand-in, of either kind, and the server
	hasMirror bool          // Postfix also reads the stand-in from a local file

	state  *tableState
	server *serverHealth
}

// A tableState is what all requests for one serverTable share. It is safe for concurrent use.
type tableState struct {
	stats           lookupStats
	hangCheck       hangCheck
	lagProbe        lagProbe
	contradictions  *answerHistory
	failedKnownKeys atomic.Uint64 // tests with a known key that have failed; selects the next key
	lastNewKey      timestamp     // when the server has last found a key that a mirrored stand-in lacks
}

// stateOf returns the state of the table that has the given stand-in. That name must come from the settings, because no state is evicted.
func (s *Site) stateOf(standIn string) *tableState {
	state, ok := s.tables.Load(standIn)
	if !ok {
		state, _ = s.tables.LoadOrStore(standIn, &tableState{contradictions: newAnswerHistory()})
	}
	return state.(*tableState)
}

func (s *Site) newServerTable(name string, standIn fallback.Copy) serverTable {
	return serverTable{
		name:   name,
		config: standIn,
		state:  s.stateOf(standIn.RaftTable),
		server: s.servers.get(standIn.Server),
	}
}

// originalOf returns the table from which a raft table was migrated, if there is one that this client may use.
func (s *Session) originalOf(raftTable string) (t serverTable, ok bool) {
	original, exists := s.site.Catalog.Originals()[raftTable]
	if !exists || !s.service.MayForward(original.Name) {
		return serverTable{}, false
	}
	t = s.site.newServerTable(original.Name, original.StandIn(raftTable))
	t.hasMirror = original.HasMirror
	return t, true
}

// isLoginRefused reports whether the server of a table is known to refuse Postfix's login.
func (s *Site) isLoginRefused(t serverTable) bool {
	return s.Catalog.IsLoginRefused(t.config.RaftTable)
}

// isHealthy reports whether lookups can go to the server without precautions.
func (t *serverTable) isHealthy() bool {
	return !t.config.IsEmptied && t.server.breaker.IsClosed(t.config.RaftTable)
}

// failingSince returns the zero time unless the table's last lookup has failed.
func (t *serverTable) failingSince() time.Time {
	return t.server.breaker.OpenSince(t.config.RaftTable)
}

// recordServerAnswer records an answer that has certainly come from the server, and not from Postfix itself.
func (t *serverTable) recordServerAnswer(at time.Time) {
	t.state.stats.recordServerAnswer(at)
	t.server.recordAnswer(at)
}

// recordFailure records that a lookup has got no answer from the server.
func (s *Site) recordFailure(t serverTable, at time.Time) {
	t.server.recordFailure()
	if s.Lags != nil {
		s.Lags.NoteFailure(t.config.RaftTable, at)
	}
}

// appendLookup appends a lookup in this table, with the protocol version and the flags of a client's request. proxymap(8) then uses the
// table that it has already opened, instead of opening it again with other flags.
func (t *serverTable) appendLookup(dst []byte, clientRequest *wire.Request, key []byte) []byte {
	lookup := wire.Request{
		Op:            wire.Lookup,
		Version:       clientRequest.Version,
		Table:         []byte(t.name),
		InstanceFlags: clientRequest.InstanceFlags,
		Flags:         clientRequest.Flags | clientRequest.InstanceFlags | dict.Fixed, // Without Fixed, proxymap(8) might skip the lookup.
		Key:           key,
	}
	return lookup.Append(dst)
}

// newStandInReader returns the reader that checks the answers of a table's stand-in for a Postfix instance.
func (s *Site) newStandInReader(instance string, t serverTable, kind standInKind, standIn StandIn) standInReader {
	return standInReader{
		standIn:       standIn,
		description:   t.config,
		isInMainCF:    kind == migratedTable,
		history:       t.state.contradictions,
		catalog:       s.Catalog,
		recipientRule: s.outageRule(instance),
	}
}
