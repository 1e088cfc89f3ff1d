package newdomains

// This file records when domains were added to one table. It has two ways to do so:
//
//   - Normally it records each added domain by name, with the time.
//   - After a bulk import, or a change of a regexp table, that is not possible. It then keeps the version from before the change as a
//     checkpoint. Any domain that a recent checkpoint lacks is new.
//
// Invariant: a tableHistory never changes, because lookups read it without a lock. Its methods return modified copies.

import (
	"maps"
	"slices"
	"time"

	"postraft/dict/stale"
)

// These limits bound the memory for one table.
const (
	maxDomains     = 50_000 // that are recorded by name
	maxCheckpoints = 16
)

// A tableHistory has the recent changes of one table.
type tableHistory struct {
	latest      Version              // its Table is nil until the table has had entries
	addedAt     map[string]time.Time // when each new domain was first seen; the key stale.AnyDomain stands for all domains
	checkpoints []checkpoint         // oldest first
}

// A checkpoint is the version before a change whose domains could not be recorded by name.
type checkpoint struct {
	version    Version
	replacedAt time.Time
}

// isNew reports whether a domain, which is in the table now, was added recently.
func (h tableHistory) isNew(domain []byte) bool {
	if stale.IsRecent(h.addedAt[string(domain)]) || stale.IsRecent(h.addedAt[stale.AnyDomain]) {
		return true
	}
	if h.latest.Table != nil && h.latest.lacks(domain) {
		return true // The domain has been added since the last update of this history.
	}
	for _, c := range h.checkpoints {
		if stale.IsRecent(c.replacedAt) && c.version.lacks(domain) {
			return true
		}
	}
	return false
}

// withVersion returns the history after the table has changed to a version.
func (h tableHistory) withVersion(version Version, now time.Time) tableHistory {
	if version.Table == nil {
		return h // A missing table defers all lookups. When it returns, it is compared with its last version.
	}
	before := h.latest
	if before.Table == nil && version.Table.Len() == 0 {
		return h // The first import is still to come, and must make no domain new.
	}
	h.latest = version
	if before.Table == nil || version.Table.ContentDigest() == before.Table.ContentDigest() {
		return h
	}
	domains, isComplete := addedDomains(before, version, maxDomains-len(h.addedAt))
	if !isComplete {
		return h.withCheckpoint(checkpoint{version: before, replacedAt: now})
	}
	return h.withDomains(domains, now)
}

// withCheckpoint appends a checkpoint. At the limit it replaces the newest one, because the older ones lack more domains.
func (h tableHistory) withCheckpoint(c checkpoint) tableHistory {
	kept := h.checkpoints[:min(len(h.checkpoints), maxCheckpoints-1)]
	h.checkpoints = append(slices.Clone(kept), c)
	return h
}

func (h tableHistory) withDomains(domains []string, at time.Time) tableHistory {
	addedAt := map[string]time.Time{}
	maps.Copy(addedAt, h.addedAt)
	for _, domain := range domains {
		addedAt[domain] = at
	}
	h.addedAt = addedAt
	return h
}

// withoutExpired returns the history without the domains and checkpoints that are no longer recent.
func (h tableHistory) withoutExpired() tableHistory {
	h.addedAt = maps.Clone(h.addedAt)
	maps.DeleteFunc(h.addedAt, func(_ string, at time.Time) bool { return !stale.IsRecent(at) })
	h.checkpoints = slices.DeleteFunc(slices.Clone(h.checkpoints), func(c checkpoint) bool { return !stale.IsRecent(c.replacedAt) })
	return h
}

// domainsToSave returns the new domains for the next run. Checkpoints are not saved, so with one of them all domains count as new.
func (h tableHistory) domainsToSave() map[string]time.Time {
	if len(h.checkpoints) == 0 {
		return h.addedAt
	}
	newest := h.checkpoints[len(h.checkpoints)-1]
	return h.withDomains([]string{stale.AnyDomain}, newest.replacedAt).addedAt
}
