package fallbacks

// While an SQL or LDAP server is down, a raft table answers in its place. That raft table must not report a recently deleted domain as
// missing, because the operator may have stopped the server to undo the deletion. Package deleteddomains records those domains. This file
// selects the tables for it.

import (
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/ops/internal/feature/database/deleteddomains"
)

// ErrDeletedDomain replaces "not found" for a recently deleted domain while its server is down.
var ErrDeletedDomain = fmt.Errorf("its server is down, and this domain was deleted shortly before: %w", dict.ErrRetry)

// IsDeletedDomain reports whether a key that a raft table lacks is a recently deleted domain. The proxymap server calls it during an
// outage. It does not block.
func (k *Keeper) IsDeletedDomain(raftTable string, key []byte) bool {
	return k.deletedDomains.IsDeleted(raftTable, key)
}

// DeletedDomains returns the recently deleted domains, including those of the latest change.
func (k *Keeper) DeletedDomains() fallback.DeletedDomains {
	return k.deletedDomains.Update()
}

// domainTables returns the raft tables that answer for a server in a parameter such as virtual_mailbox_domains, by name. Until main.cf
// has been read, any table may do so, and leaving it out would discard the deletions that the agent's previous run has saved.
func (k *Keeper) domainTables() map[string]deleteddomains.Table {
	usage := k.usage.Load()
	state := k.config.FSM().State()
	tables := map[string]deleteddomains.Table{}
	for _, standIn := range k.standIns() {
		isThisTable := func(name string) bool {
			return name == dict.RaftType+":"+standIn.Table || k.standInOf(name).Table == standIn.Table
		}
		if usage.Instances > 0 && !slices.ContainsFunc(usage.DomainTables, isThisTable) {
			continue
		}

		_, isSource := k.Originals()[standIn.Table]
		table := deleteddomains.Table{
			IsFallbackCopy:   !isSource,
			LastServerAnswer: k.config.UseOf(standIn).LastServerAnswer,
		}
		if stored, exists := state.Table(standIn.Table); exists {
			table.Entries = stored.Permanent()
		}
		tables[standIn.Table] = table
	}
	return tables
}
