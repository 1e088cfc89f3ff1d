// Package newdomains remembers which domains the lists of a relay have gained recently. A list is a raft table in a parameter such as
// relay_domains.
//
// An smtpd(8) process that has found a domain to be foreign does not look it up again. With a local file, Postfix restarts the process
// when the file changes. Nothing does so for a raft table, so the process would keep rejecting the mail for a domain that has just been
// added. The defer lookup (package stale) makes that rejection temporary while the domain is new.
//
// A Tracker compares each version of a list with the one before. It begins with the first version that has entries, so a first import
// and a join make no domain new.
package newdomains

import (
	"bytes"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/fsm"
)

const (
	// maxDomains is the largest number of new domains that are recorded one by one for a list.
	maxDomains = 50_000

	// maxEarlierVersions limits the versions that are kept of a list whose new domains are not recorded one by one.
	maxEarlierVersions = 16
)

// A Version is the content of a list at one time.
type Version struct {
	Table *fsm.Table     // nil if the list does not exist
	Copy  *fallback.Copy // nil unless the table is a fallback copy, whose entries are the encoded answers of a server
}

// Lookup implements stale.Tables for the one table of the version.
func (v Version) Lookup(_ string, key []byte) (value []byte, found bool, err error) {
	return v.Table.Lookup(dict.Query{Key: key, Budget: math.MaxInt})
}

// lacks reports whether the list answers "not found" for a domain. A lookup that fails defers the mail, and is no such answer.
func (v Version) lacks(domain []byte) bool {
	if v.Copy != nil {
		answer, err := v.Copy.Lookup(v, domain)
		return err == nil && !answer.Found
	}
	_, found, err := v.Lookup("", domain)
	return err == nil && !found
}

// A list is what a Tracker knows about one list. It is immutable.
type list struct {
	latest Version              // its Table is nil until the list has had entries
	added  map[string]time.Time // when each new domain was first seen

	// earlier has the versions whose successors have gained domains that cannot be listed: too many, or those of a new pattern.
	earlier []replacedVersion
}

type replacedVersion struct {
	Version
	replacedAt time.Time
}

// A Tracker follows the lists of one relay. It is safe for concurrent use.
type Tracker struct {
	updateMu sync.Mutex                      // serializes Update
	lists    atomic.Pointer[map[string]list] // by raft table; a lookup needs no lock to read it
}

// NewTracker returns a Tracker that continues from the agent's previous run. saved is the last result of Update in that run, and versions
// has the lists as they were then. Both may be nil.
func NewTracker(saved stale.NewDomains, versions map[string]Version) *Tracker {
	lists := map[string]list{}
	for name, added := range saved {
		lists[name] = list{added: added}
	}
	for name, version := range versions {
		lists[name] = lists[name].next(version)
	}
	t := &Tracker{}
	t.lists.Store(&lists)
	return t
}

// IsNew reports whether a list has gained a domain recently. The domain must be folded, and in the list now. IsNew does not block.
func (t *Tracker) IsNew(raftTable string, domain []byte) bool {
	known := (*t.lists.Load())[raftTable]
	if stale.IsRecent(known.added[string(domain)]) || stale.IsRecent(known.added[stale.AnyDomain]) {
		return true
	}
	// If the domain was still missing at the last Update, it has been added since.
	if known.latest.Table != nil && known.latest.lacks(domain) {
		return true
	}
	return slices.ContainsFunc(known.earlier, func(version replacedVersion) bool {
		return stale.IsRecent(version.replacedAt) && version.lacks(domain)
	})
}

// Update compares the lists with their versions at the previous call, and returns all new domains. It forgets the lists that current lacks.
func (t *Tracker) Update(current map[string]Version) stale.NewDomains {
	t.updateMu.Lock()
	defer t.updateMu.Unlock()

	previous := *t.lists.Load()
	lists := map[string]list{}
	newDomains := stale.NewDomains{}
	for name, version := range current {
		lists[name] = previous[name].withoutExpired().next(version)
		if domains := lists[name].newDomains(); len(domains) > 0 {
			newDomains[name] = domains
		}
	}
	t.lists.Store(&lists)
	return newDomains
}

// withoutExpired returns the list without the domains and versions that are no longer recent.
func (l list) withoutExpired() list {
	added := maps.Clone(l.added)
	maps.DeleteFunc(added, func(_ string, at time.Time) bool { return !stale.IsRecent(at) })
	earlier := slices.DeleteFunc(slices.Clone(l.earlier), func(version replacedVersion) bool { return !stale.IsRecent(version.replacedAt) })
	return list{latest: l.latest, added: added, earlier: earlier}
}

// next returns what is known about the list after it has changed to a version.
func (l list) next(version Version) list {
	if version.Table == nil {
		return l // A missing table defers all lookups. When it returns, it is compared with its last version.
	}
	before := l.latest
	if before.Table == nil {
		if version.Table.Len() > 0 {
			l.latest = version
		}
		return l
	}
	l.latest = version
	if version.Table.ContentDigest() == before.Table.ContentDigest() {
		return l
	}

	now := time.Now().UTC()
	gained, isComplete := gainedDomains(before, version, maxDomains-len(l.added))
	if !isComplete {
		kept := l.earlier[:min(len(l.earlier), maxEarlierVersions-1)] // The oldest versions lack the most domains.
		l.earlier = append(slices.Clone(kept), replacedVersion{Version: before, replacedAt: now})
		return l
	}
	added := map[string]time.Time{}
	maps.Copy(added, l.added)
	for _, domain := range gained {
		added[domain] = now
	}
	l.added = added
	return l
}

// gainedDomains returns the domains that one version has and the version before lacks, unless they are more than limit or cannot be listed.
func gainedDomains(before, after Version, limit int) (domains []string, isComplete bool) {
	if dict.IsPattern(before.Table.Type) || dict.IsPattern(after.Table.Type) {
		return nil, false
	}
	for change := range fsm.Diff(before.Table.Table, after.Table.Table) {
		// A list may contain addresses too, because virtual_alias_domains defaults to $virtual_alias_maps.
		isAddress := bytes.ContainsRune(change.Key, '@')
		if isAddress || !before.lacks(change.Key) || after.lacks(change.Key) {
			continue
		}
		if len(domains) >= limit {
			return nil, false
		}
		domains = append(domains, string(change.Key))
	}
	return domains, true
}

// newDomains returns the new domains in a form that can be stored. An earlier version cannot, so it makes every domain count as new.
func (l list) newDomains() map[string]time.Time {
	if len(l.earlier) == 0 {
		return l.added
	}
	domains := map[string]time.Time{}
	maps.Copy(domains, l.added)
	domains[stale.AnyDomain] = l.earlier[len(l.earlier)-1].replacedAt
	return domains
}
