package failover

import (
	"maps"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/proxy/internal/wire"
)

// A serverTable is an SQL or LDAP table that has a stand-in, which is a raft table that can answer while the server is down. Each request
// gets a new one from the Catalog, so a changed configuration applies to open connections too.
type serverTable struct {
	name      string        // the maptype:mapname under which Postfix's own proxymap(8) knows it
	config    fallback.Copy // names the stand-in, of either kind, and the server
	hasMirror bool          // Postfix also reads the stand-in from a local file

	health *tableHealth
	server *serverHealth
}

func (s *Site) newServerTable(name string, standIn fallback.Copy) serverTable {
	return serverTable{
		name:   name,
		config: standIn,
		health: s.health.table(standIn.Table),
		server: s.health.server(standIn.Server),
	}
}

// copiedTable returns the table with this maptype:mapname, if it has a fallback copy.
func (s *Session) copiedTable(name string) (t serverTable, ok bool) {
	standIn, hasCopy := s.site.Catalog.Copies()[name]
	if !hasCopy {
		return serverTable{}, false
	}
	return s.site.newServerTable(name, standIn), true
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

// otherTablesWithLogin returns the other tables whose files have the same login as that of t. Those that have answered most recently come
// first, because proxymap(8) has them open. When it opens another, it may read a newer password than the one that mail is using.
func (s *Session) otherTablesWithLogin(t serverTable) []serverTable {
	var tables []serverTable
	standIns := s.site.Catalog.TablesWithSameLogin(t.config.Table)
	copies := s.site.Catalog.Copies()
	for _, name := range slices.Sorted(maps.Keys(copies)) {
		if slices.Contains(standIns, copies[name].Table) {
			tables = append(tables, s.site.newServerTable(name, copies[name]))
		}
	}
	for _, standIn := range standIns {
		if original, ok := s.originalOf(standIn); ok {
			tables = append(tables, original)
		}
	}

	tables = slices.DeleteFunc(tables, func(other serverTable) bool { return other.config.Table == t.config.Table })
	slices.SortStableFunc(tables, func(a, b serverTable) int {
		return b.health.lastAnswer.load().Compare(a.health.lastAnswer.load())
	})
	return tables
}

// isPaused reports whether the table's lookups are kept from its server, because that refuses their login.
func (t *serverTable) isPaused() bool {
	return t.health.currentPause() != nil
}

// isHealthy reports whether lookups can go to the server without precautions.
func (t *serverTable) isHealthy() bool {
	return !t.config.IsEmptied && !t.isPaused() && t.server.breaker.IsClosed(t.config.Table)
}

// failingSince returns the zero time unless the table's last lookup has failed.
func (t *serverTable) failingSince() time.Time {
	return t.server.breaker.OpenSince(t.config.Table)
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
		history:       t.health.contradictions,
		catalog:       s.Catalog,
		recipientRule: s.outageRule(instance),
	}
}
