package newdomains

// This file records which domains have recently been added to one table. It compares each version of the table with the previous one:
//
//	09:00   the first import                no domain is new
//	10:00   a.example is added              it is recorded by name, and is new until 13:00
//	11:00   100,000 domains are imported    these are too many to record, so the version of 10:00 is kept as a checkpoint;
//	                                        each domain that the checkpoint lacks is new until 14:00
//
// A change of a regexp table also makes a checkpoint, because its domains cannot be listed.
//
// Invariant: a tableHistory never changes, because lookups read it without a lock. Its methods return modified copies.

import (
	"maps"
	"time"

	"postraft/dict/stale"
)

// maxDomains limits the domains that are recorded by name, and with them the memory for one table.
const maxDomains = 50_000

// A tableHistory has the recent changes of one table.
type tableHistory struct {
	latest      Version              // its Table is nil until the table has had entries
	addedAt     map[string]time.Time // when each new domain was first seen; the key stale.AnyDomain stands for all domains
	checkpoints checkpoints
}

// isNew reports whether a domain, which is in the table now, was added recently.
func (h tableHistory) isNew(domain []byte) bool {
	if stale.IsRecent(h.addedAt[string(domain)]) || stale.IsRecent(h.addedAt[stale.AnyDomain]) {
		return true
	}
	if h.latest.Table != nil && h.latest.lacks(domain) {
		return true // The domain has been added since the last call of withVersion.
	}
	return h.checkpoints.recentlyLacked(domain)
}

// withVersion returns the history after the table has changed to the version next.
func (h tableHistory) withVersion(next Version, now time.Time) tableHistory {
	if next.Table == nil {
		return h // The table has been dropped. If it is created again, it is compared with its last version.
	}
	if h.latest.Table == nil {
		return h.withFirstVersion(next)
	}

	previous := h.latest
	h.latest = next
	if next.Table.ContentDigest() == previous.Table.ContentDigest() {
		return h
	}
	domains, isComplete := addedDomains(previous, next, maxDomains-len(h.addedAt))
	if isComplete {
		h.addedAt = withDomains(h.addedAt, domains, now)
	} else {
		h.checkpoints = h.checkpoints.with(previous, now)
	}
	return h
}

// withFirstVersion begins the history. It ignores an empty table, so that the import which fills a new table makes no domain new.
func (h tableHistory) withFirstVersion(first Version) tableHistory {
	if first.Table.Len() > 0 {
		h.latest = first
	}
	return h
}

// withoutExpired returns the history without the domains and checkpoints that are no longer recent.
func (h tableHistory) withoutExpired() tableHistory {
	h.addedAt = maps.Clone(h.addedAt)
	maps.DeleteFunc(h.addedAt, func(_ string, at time.Time) bool { return !stale.IsRecent(at) })
	h.checkpoints = h.checkpoints.withoutExpired()
	return h
}

// domainsToSave returns the new domains in the form that survives a restart. A checkpoint is too large for that, so it is saved as
// stale.AnyDomain. All domains are then new until the checkpoint would have expired.
func (h tableHistory) domainsToSave() map[string]time.Time {
	if len(h.checkpoints) == 0 {
		return h.addedAt
	}
	newest := h.checkpoints[len(h.checkpoints)-1]
	return withDomains(h.addedAt, []string{stale.AnyDomain}, newest.changedAt)
}

// withDomains returns a copy of addedAt in which the domains were added at the given time.
func withDomains(addedAt map[string]time.Time, domains []string, at time.Time) map[string]time.Time {
	result := map[string]time.Time{}
	maps.Copy(result, addedAt)
	for _, domain := range domains {
		result[domain] = at
	}
	return result
}
