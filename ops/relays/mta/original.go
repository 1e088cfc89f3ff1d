package mta

// When a raft table has replaced an SQL or LDAP table, that table is called its original. For example, raft:alias may have the original
// mysql:/etc/postfix/alias.cf. Postfix gets the answers of the original for as long as its server works. This file lets a trace make the
// same lookups.

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/ops/route"
	"postraft/proxy"
)

// ErrNotAsked says that Postfix gets the answer for a key from the raft table, without asking any server.
var ErrNotAsked = errors.New("the raft table answers without a server")

// An OriginalFinder is a Copies that also knows the originals.
type OriginalFinder interface {
	// Originals returns the originals of the host, by raft table.
	Originals() fallback.Originals

	// IsOverridden reports whether a raft table answers for a folded key, whatever its original has.
	IsOverridden(raftTable string, key []byte) bool
}

// OriginalOf returns the type:name of the table to which the instance sends its lookups in a raft table, or "".
func (i *Instance) OriginalOf(raftTable string) string {
	original := i.describeOriginal(raftTable).Name
	if original == "" || !i.isApproved(original) {
		return ""
	}
	return original
}

// UnapprovedOriginals returns the sorted raft tables that the instance uses, and whose originals its proxy_read_maps lacks. A repeated
// migration adds them.
func (i *Instance) UnapprovedOriginals() []string {
	var tables []string
	for _, use := range i.Uses() {
		table := i.RaftTable(use.Table)
		if i.describeOriginal(table).Name != "" && i.OriginalOf(table) == "" {
			tables = append(tables, table)
		}
	}
	slices.Sort(tables)
	return slices.Compact(tables)
}

// describeOriginal returns the zero value if a raft table has no original.
func (i *Instance) describeOriginal(raftTable string) fallback.Original {
	finder, ok := i.fallbacks.(OriginalFinder)
	if !ok {
		return fallback.Original{}
	}
	return finder.Originals()[raftTable]
}

// isApproved reports whether the proxymap service may open a table.
func (i *Instance) isApproved(table string) bool {
	if i.readApproval == nil {
		service := cmp.Or(i.Config.Transport(i.Config.Value("proxymap_service_name")), i.Config.Master())
		i.readApproval = proxy.ParseApproval(service.Value("proxy_read_maps"))
	}
	return i.readApproval.Allows(table)
}

// OriginalFor is OriginalOf for one key. It returns "" if an operator has overridden that key in the raft table.
func (i *Instance) OriginalFor(raftTable, key string) string {
	original := i.OriginalOf(raftTable)
	finder, canOverride := i.fallbacks.(OriginalFinder)
	if original != "" && canOverride && finder.IsOverridden(raftTable, dict.Fold([]byte(key))) {
		return ""
	}
	return original
}

// AskOriginal returns the answer of a raft table's original. The error is ErrNotAsked if the table has no original or overrides it, and a
// dict.ErrRetry if the server fails. In both cases, Postfix gets the answer of the raft table.
func (i *Instance) AskOriginal(ctx context.Context, raftTable, key string) (route.Answer, error) {
	original := i.OriginalFor(raftTable, key)
	if original == "" {
		return route.Answer{}, ErrNotAsked
	}
	return i.askServer(ctx, original, key, 0)
}

// IsAnsweredByServer implements stale.Miss.IsAnsweredByServer, as far as the lookups of the Instance have shown.
func (i *Instance) IsAnsweredByServer(raftTable string) bool {
	original := i.OriginalOf(raftTable)
	return original != "" && !i.usedFallbacks[original] && !i.describeOriginal(raftTable).HasMirror
}
