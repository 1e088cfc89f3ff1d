package proxy

// This file turns the table name of a request into a backend, and checks that main.cf approves it. Each request carries that name, and a
// client that has reconnected does not open its tables again. So any request can be the one that opens a table.

import (
	"fmt"
	"strings"

	"postraft/dict"
)

// maxOpenTables limits the tables that one session remembers.
const maxOpenTables = 1024

// A table is a resolved table name.
type table struct {
	name     string // maptype:mapname, without "proxy:"
	raftName string // empty if this is not a raft table

	isInvalid bool // name is not a valid table name
	isDenied  bool // the table is not approved, or needs a Passthrough that the service lacks

	// isMissFinal says that "not found" needs no check, because the backend has already considered outdated tables.
	isMissFinal bool

	backend  backend
	local    *raftTable  // the entries on this node; nil if the stock proxymap(8) answers
	cache    *cacheTable // replaces backend for verify(8) and postscreen(8); nil unless this is a raft table of the write service
	counters *tableCounters
}

// openTables remembers the approved tables of one session, so that each name is resolved only once.
type openTables struct {
	session *session

	// byName is valid for this approval and these aliases.
	approval *Approval
	aliases  *Aliases
	byName   map[string]*table
}

// find returns a table that is open and still approved, or nil. It does not block.
func (o *openTables) find(name []byte) *table {
	approval := o.session.service.approved.Load()
	aliases := o.session.server.aliases.Load()
	if approval != o.approval || aliases != o.aliases || len(o.byName) >= maxOpenTables {
		o.approval = approval
		o.aliases = aliases
		o.byName = map[string]*table{}
	}
	return o.byName[string(name)]
}

// open returns the table with this name, which may be invalid or denied.
func (o *openTables) open(name []byte) *table {
	if t := o.find(name); t != nil {
		return t
	}
	trimmed := strings.Clone(dict.TrimProxy(string(name))) // A substring would keep any number of "proxy:" prefixes in memory.
	t, err := o.resolve(trimmed)
	if err != nil {
		t = &table{name: trimmed, isInvalid: true}
		o.session.reportDenial(t, "name", "%v", err)
	}
	t.counters = o.session.counters.table(t.countedName())
	if t.isInvalid || t.isDenied {
		return t
	}

	o.session.server.denials.remove(denialKeyOf(o.session.service, t.name))
	o.byName[t.name] = t
	return t
}

// resolve chooses the backend for a name, and decides whether the client may use it. It fails if the name is invalid.
func (o *openTables) resolve(name string) (*table, error) {
	parsed, err := dict.ParseName(name)
	if err != nil {
		return nil, fmt.Errorf("invalid table name %q", shortened(name))
	}
	if raftName, isLagQuery := strings.CutPrefix(name, LagQueryPrefix); isLagQuery {
		return o.newLagQuery(name, raftName), nil
	}
	if dict.IsDeferLookup(name) {
		return &table{name: name, backend: deferLookup{session: o.session}, isMissFinal: true}, nil
	}
	raftName, isRaft := o.aliases.resolve(parsed)
	if !isRaft {
		return o.newStockTable(name), nil
	}
	if err := dict.CheckTableName(raftName); err != nil {
		return nil, fmt.Errorf("invalid name of a raft table, %q: %w", shortened(name), err)
	}
	return o.newRaftTable(name, raftName), nil
}

func (o *openTables) newStockTable(name string) *table {
	return &table{
		name:     name,
		isDenied: !o.approval.Allows(name) || o.session.service.Passthrough == nil,
		backend:  stockTable{session: o.session},
	}
}

func (o *openTables) newRaftTable(name, raftName string) *table {
	cfg := &o.session.server.cfg
	local := &raftTable{session: o.session, name: name, raftName: raftName, handle: cfg.Tables.Table(raftName), writes: cfg.Writes}
	isApproved := o.approval.Allows(name) || o.approval.allowsAllRaft()
	t := &table{
		name:     name,
		raftName: raftName,
		isDenied: !isApproved || dict.IsReserved(raftName),
		backend:  local,
		local:    local,
	}
	if cfg.Catalog != nil {
		t.backend = migratedTable{raftTable: local} // Each lookup finds out whether the table really has an original.
	}
	if cfg.Caches != nil && o.session.service.Write {
		t.cache = newCacheTable(local, cfg.Caches, raftName)
	}
	return t
}

// isLocal reports whether this node has the entries of the table. It is false for a nil table.
func (t *table) isLocal() bool {
	return t != nil && t.local != nil
}

// countedName returns the name under which the metrics count the table. It is empty for a name that a client may have invented.
func (t *table) countedName() string {
	if t.raftName == "" || t.isDenied && !t.local.IsUsable() {
		return ""
	}
	return t.raftName
}
