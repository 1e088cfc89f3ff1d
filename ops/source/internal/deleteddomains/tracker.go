// Package deleteddomains remembers which domains have recently been deleted from an SQL or LDAP table, so that a relay can defer their
// mail while the database server is down.
//
// Suppose that a wrong DELETE removes example.com, and the operator stops the database to restore it. Plain Postfix then defers all mail.
// postraft answers from a replicated copy of the table, called a raft table, but that copy has applied the deletion too. It would answer
// "not found", and Postfix would keep rejecting the mail for example.com. Deferring every unknown domain is no option, because Postfix
// also looks up the domain of each sender.
//
// So each relay compares successive versions of these raft tables, and records the domains that disappear. It forgets a domain when the
// domain returns, or when the server is still in service an hour later. Nothing expires during an outage, because a restore can take
// longer than an hour.
//
// The agent compares about once a second. A domain that is added and deleted between two comparisons counts as one that never existed.
package deleteddomains

import (
	"bytes"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/fsm"
	"postraft/fsm/packed"
)

const (
	// gracePeriod is how long an operator has to notice a wrong deletion and stop the server.
	gracePeriod = time.Hour

	// maxDomains bounds the memory for one table. Beyond it, every domain that the table lacks counts as deleted.
	maxDomains = 50_000
)

// A Table is one version of a raft table in which Postfix looks up domains while their server is down.
type Table struct {
	Entries *packed.Table // nil if this node does not have the table

	// IsFallbackCopy says that the entries are encoded answers of the server, of which some mean "not found".
	IsFallbackCopy bool

	// LastServerAnswer is when the server last answered a lookup of this relay. It is zero during an outage.
	LastServerAnswer time.Time
}

// hasDomain reports whether a folded key is a domain of the table. The table may contain addresses too, because virtual_alias_domains
// defaults to $virtual_alias_maps.
func (t Table) hasDomain(key []byte) bool {
	if t.Entries == nil || bytes.ContainsRune(key, '@') {
		return false
	}
	value, exists := t.Entries.Get(key)
	if t.IsFallbackCopy {
		return fallback.IsFound(value)
	}
	return exists
}

// A Tracker records the deleted domains of one relay. It is safe for concurrent use.
type Tracker struct {
	currentTables func() map[string]Table

	updateMu sync.Mutex // serializes Update
	latest   atomic.Pointer[snapshot]
}

// A snapshot is the result of one Update. It is immutable, so that lookups need no lock.
type snapshot struct {
	tables  map[string]Table // by name
	deleted fallback.DeletedDomains
}

// NewTracker returns a Tracker that starts with the deletions from the agent's previous run, which may be nil. currentTables returns the
// tables to track, by name.
func NewTracker(saved fallback.DeletedDomains, currentTables func() map[string]Table) *Tracker {
	t := &Tracker{currentTables: currentTables}
	t.latest.Store(&snapshot{deleted: saved})
	return t
}

// IsDeleted reports whether a key that a table lacks is a recently deleted domain. It does not block, and the key need not be folded.
func (t *Tracker) IsDeleted(table string, key []byte) bool {
	latest := t.latest.Load()
	if latest.deleted.Has(table, key) {
		return true
	}
	// If the table still had the domain at the last Update, it has been deleted since.
	return latest.tables[table].hasDomain(dict.Fold(key))
}

// Update compares the tables with their versions at the previous call, and returns all recent deletions.
func (t *Tracker) Update() fallback.DeletedDomains {
	t.updateMu.Lock()
	defer t.updateMu.Unlock()

	previous := t.latest.Load()
	next := &snapshot{tables: map[string]Table{}, deleted: fallback.DeletedDomains{}}
	for name, table := range t.currentTables() {
		before := previous.tables[name]
		if table.Entries == nil {
			// A missing table defers all lookups. When it returns, it is compared with its last version.
			table.Entries = before.Entries
		}
		next.tables[name] = table
		if domains := recentDeletions(previous.deleted[name], before, table); len(domains) > 0 {
			next.deleted[name] = domains
		}
	}
	t.latest.Store(next)
	return next.deleted
}

// recentDeletions returns the time of each recent deletion from a table, by domain. known is its result for the version before.
func recentDeletions(known map[string]time.Time, before, after Table) map[string]time.Time {
	now := time.Now().UTC()
	domains := map[string]time.Time{}
	maps.Copy(domains, known)
	maps.DeleteFunc(domains, func(_ string, deletedAt time.Time) bool {
		return after.LastServerAnswer.Sub(deletedAt) > gracePeriod
	})
	if before.Entries == nil {
		return domains
	}

	for change := range fsm.Diff(before.Entries, after.Entries) {
		switch {
		case after.hasDomain(change.Key):
			delete(domains, string(change.Key))
		case before.hasDomain(change.Key):
			domains[string(change.Key)] = now
		}
		if len(domains) > maxDomains {
			return map[string]time.Time{fallback.AnyDomain: now}
		}
	}
	return domains
}
