package fallbacks

// While an SQL or LDAP server is down, a raft table answers in its place. That raft table must not report a recently deleted domain as
// missing, because the operator may have stopped the server to undo the deletion. Package deleteddomains records those domains. This file
// selects the stand-ins for it.

import (
	"slices"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/ops/source/internal/deleteddomains"
)

// IsDeletedDomain reports whether a key that a raft table lacks is a recently deleted domain. The proxymap server calls it during an
// outage. It does not block.
func (k *Keeper) IsDeletedDomain(raftTable string, key []byte) bool {
	return k.deletedDomains.IsDeleted(raftTable, key)
}

// UpdateDeletedDomains records the deletions since its last call, and returns all recently deleted domains.
func (k *Keeper) UpdateDeletedDomains() fallback.DeletedDomains {
	return k.deletedDomains.Update()
}

// domainTables returns the raft tables in which Postfix looks up domains during an outage, by name.
func (k *Keeper) domainTables() map[string]deleteddomains.Table {
	usage := k.usage.Load()
	tables := map[string]deleteddomains.Table{}
	for raftTable, original := range k.Originals() {
		if usage.mayListDomains(dict.RaftType + ":" + raftTable) {
			tables[raftTable] = k.currentVersionOf(original.StandIn(raftTable))
		}
	}
	for nameInPostfix, fallbackCopy := range k.Copies() {
		if usage.mayListDomains(nameInPostfix) {
			table := k.currentVersionOf(fallbackCopy)
			table.IsFallbackCopy = true
			tables[fallbackCopy.RaftTable] = table
		}
	}
	return tables
}

// currentVersionOf returns the entries of a raft table that stands in for a server, and the time of that server's last answer.
func (k *Keeper) currentVersionOf(standIn fallback.Copy) deleteddomains.Table {
	table := deleteddomains.Table{LastServerAnswer: k.parts.Proxy.UseOf(standIn).LastServerAnswer}
	if stored, exists := k.parts.Node.FSM().State().Table(standIn.RaftTable); exists {
		table.Entries = stored.Permanent()
	}
	return table
}

// mayListDomains reports whether main.cf has a table in a parameter such as virtual_mailbox_domains. It is true for all tables until the
// agent has read a main.cf, so that a starting agent keeps the deletions that its previous run has saved.
func (u *Usage) mayListDomains(nameInPostfix string) bool {
	hasReadMainCF := u.Instances > 0
	return !hasReadMainCF || slices.Contains(u.DomainTables, nameInPostfix)
}
