// Package newdomains remembers which domains have recently been added to the raft tables in parameters such as relay_domains.
//
// An smtpd(8) process that has found a domain to be foreign does not look it up again. With a local file, Postfix restarts the process
// when the file changes. For a raft table, the restart stamp does that (package smtpdrestart). Without a working stamp, the process would
// keep rejecting the mail for a domain that has just been added. The defer lookup (package stale) makes that rejection temporary while the
// domain is new.
//
// A Tracker compares each version of a table with the one before. It begins with the first version that has entries, so a first import
// and a join make no domain new.
package newdomains

import (
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict/stale"
)

// A Tracker follows the domain tables of one relay. It is safe for concurrent use.
type Tracker struct {
	updateMu  sync.Mutex                              // serializes Update
	histories atomic.Pointer[map[string]tableHistory] // by raft table; replaced as a whole, so that lookups need no lock
}

// NewTracker returns a Tracker that continues from the agent's previous run. saved is the last result of Update in that run, and versions
// has the tables as they were then. Both may be nil.
func NewTracker(saved stale.NewDomains, versions map[string]Version) *Tracker {
	now := time.Now().UTC()
	histories := map[string]tableHistory{}
	for raftTable, addedAt := range saved {
		histories[raftTable] = tableHistory{addedAt: addedAt}
	}
	for raftTable, version := range versions {
		histories[raftTable] = histories[raftTable].withVersion(version, now)
	}
	t := &Tracker{}
	t.histories.Store(&histories)
	return t
}

// IsNew reports whether a domain has recently been added to a table. The domain must be case-folded, and in the table now. IsNew does not
// block.
func (t *Tracker) IsNew(raftTable string, domain []byte) bool {
	histories := *t.histories.Load()
	return histories[raftTable].isNew(domain)
}

// Update compares the tables with their versions at the previous call, and returns all new domains. It forgets each table that is not in
// current.
func (t *Tracker) Update(current map[string]Version) stale.NewDomains {
	t.updateMu.Lock()
	defer t.updateMu.Unlock()

	now := time.Now().UTC()
	previous := *t.histories.Load()
	histories := map[string]tableHistory{}
	newDomains := stale.NewDomains{}
	for raftTable, version := range current {
		history := previous[raftTable].withoutExpired().withVersion(version, now)
		histories[raftTable] = history
		if domains := history.domainsToSave(); len(domains) > 0 {
			newDomains[raftTable] = domains
		}
	}
	t.histories.Store(&histories)
	return newDomains
}
