package tables

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/opresult"
)

// This file restricts what a Node shows to the keys in Node.Domains, which it calls "own" keys.

const (
	// maxLinearDomains is the number of domains up to which comparing suffixes beats a map.
	maxLinearDomains = 8

	// maxCachedDomains limits the memory of a domainMatcher.
	maxCachedDomains = 10_000
)

// InDomains reports whether a key is user@DOMAIN, @DOMAIN or DOMAIN for one of the domains. As in
// Postfix, the domain of a key starts after its last @. A subdomain is a different domain.
//
// Both sides are folded like the keys of a table with the given NoUTF8 setting. The domains must
// not contain ASCII capital letters.
func InDomains(domains []string, key []byte, noUTF8 bool) bool {
	// A search calls this for every key of a table, so avoid allocations.
	var keyBuffer, domainBuffer [64]byte
	folded := dict.AppendFoldAs(keyBuffer[:0], mailaddr.KeyDomain(key), noUTF8)
	for _, domain := range domains {
		if domain == string(folded) {
			return true
		}
		isASCII := utf8.RuneCountInString(domain) == len(domain)
		if !isASCII && bytes.Equal(folded, dict.AppendFoldAs(domainBuffer[:0], []byte(domain), noUTF8)) {
			return true
		}
	}
	return false
}

func (n Node) hasDomains() bool {
	return len(n.Domains) > 0
}

// Owner returns a function that reports whether a key of a table is in Node.Domains. The function
// is not safe for concurrent use.
func (n Node) Owner(table string) func(key []byte) bool {
	if !n.hasDomains() {
		return func([]byte) bool { return true }
	}
	matcher := &domainMatcher{
		domains: n.Domains,
		noUTF8:  n.SettingsOf(table).NoUTF8,
		cache:   map[string]bool{},
	}
	for _, domain := range n.Domains {
		matcher.folded = append(matcher.folded, dict.AppendFoldAs(nil, []byte(domain), matcher.noUTF8))
	}
	return matcher.matches
}

// A domainMatcher is InDomains for many keys. Folding is slow, and most keys share their domain
// with others, so it caches its results.
type domainMatcher struct {
	domains []string
	folded  [][]byte
	noUTF8  bool
	cache   map[string]bool // by the unfolded domain of a key
}

func (m *domainMatcher) matches(key []byte) bool {
	if len(m.folded) <= maxLinearDomains && dict.IsASCII(key) {
		return m.matchesASCII(key)
	}
	domain := mailaddr.KeyDomain(key)
	matches, cached := m.cache[string(domain)]
	if cached {
		return matches
	}
	matches = InDomains(m.domains, domain, m.noUTF8)
	if len(m.cache) < maxCachedDomains {
		m.cache[string(domain)] = matches
	}
	return matches
}

func (m *domainMatcher) matchesASCII(key []byte) bool {
	for _, domain := range m.folded {
		start := len(key) - len(domain)
		if start < 0 || start > 0 && key[start-1] != '@' {
			continue
		}
		if bytes.EqualFold(key[start:], domain) {
			return true
		}
	}
	return false
}

func (n Node) otherDomain(why string) error {
	return fmt.Errorf("%w %s: %s", opresult.ErrOtherDomain, strings.Join(n.Domains, ", "), why)
}

// OwnEntries filters the entries of a table by Node.Domains.
func (n Node) OwnEntries(table string, entries iter.Seq2[[]byte, []byte]) iter.Seq2[[]byte, []byte] {
	if !n.hasDomains() {
		return entries
	}
	return func(yield func(key, value []byte) bool) {
		owns := n.Owner(table)
		for key, value := range entries {
			if owns(key) && !yield(key, value) {
				return
			}
		}
	}
}

func (n Node) countOwn(table string, content *packed.Table) int {
	count := 0
	for range n.OwnEntries(table, content.After(nil)) {
		count++
	}
	return count
}

// partWithin returns a version of a table with only the own entries, subject to the memory budget. It returns nil if table is nil.
func (n Node) partWithin(name string, table *fsm.Table) (*fsm.Table, error) {
	if !n.hasDomains() || table == nil {
		return table, nil
	}
	entries, err := changeset.Pack(n.Memory, n.OwnEntries(name, table.After(nil)))
	if err != nil {
		return nil, err
	}
	part := &fsm.Table{
		Table:    entries,
		Type:     table.Type,
		Version:  table.Version,
		Settings: table.Settings,
	}
	return withItemsOf(part, table, n.Owner(name), n.Now()), nil
}

// PartDigest returns the digest of the own entries of a version of a table. It does not copy them.
func (n Node) PartDigest(name string, table *fsm.Table) packed.Digest {
	if !n.hasDomains() {
		return table.ContentDigest()
	}
	return packed.DigestOf(n.OwnEntries(name, table.After(nil)))
}

// PartInfo returns the description of a table as it applies to the own entries. It
// does not copy them.
func (n Node) PartInfo(state *fsm.State, info fsm.TableInfo) fsm.TableInfo {
	if !n.hasDomains() {
		return info
	}
	info.Entries = 0
	info.Bytes = 0
	info.Expired = 0
	info.Evicted = 0

	table, exists := state.Table(info.Name)
	countedEntries := func(yield func(key, value []byte) bool) {
		if !exists {
			return
		}
		for key, value := range n.OwnEntries(info.Name, table.After(nil)) {
			info.Entries++
			info.Bytes += int64(len(key) + len(value))
			if !yield(key, value) {
				return
			}
		}
	}
	info.Digest = packed.DigestOf(countedEntries).String()
	info.Temporary, info.MetadataDigest = n.partMetadata(info.Name, table)
	return info
}

// partMetadata returns the fields Temporary and MetadataDigest of an fsm.TableInfo for the own entries. table may be nil.
func (n Node) partMetadata(name string, table *fsm.Table) (temporary int, digest string) {
	var sum packed.Digest
	owns := n.Owner(name)
	for key, item := range table.AnnotatedItems() {
		if !owns(key) {
			continue
		}
		sum.AddHash(append(item.Encode(), key...))
		if item.IsTemporary() {
			temporary++
		}
	}
	if sum == (packed.Digest{}) {
		return 0, ""
	}
	return temporary, sum.String()
}

// checkOwn returns an error unless all entries of an import are own entries.
func (n Node) checkOwn(table string, next *packed.Table) error {
	if !n.hasDomains() {
		return nil
	}
	foreign := next.Len() - n.countOwn(table, next)
	if foreign > 0 {
		return n.otherDomain(fmt.Sprintf("keys of other domains in the text: %d of %d", foreign, next.Len()))
	}
	return nil
}

// ownVersions returns the versions with the number of own entries in each. It omits a version if
// the import that ended it changed only some entries, and no own ones.
func (n Node) ownVersions(state *fsm.State, table string, versions []Version) []Version {
	if !n.hasDomains() || len(versions) == 0 {
		return versions
	}
	counts := n.countOwnByVersion(state, table)
	own := []Version{}
	for _, version := range versions {
		if count, ok := counts[version.Version]; ok {
			version.Entries = count
			own = append(own, version)
		}
	}
	return own
}

// countOwnByVersion walks the history of a table backwards, and returns the number of own entries
// before each change that may have affected them.
func (n Node) countOwnByVersion(state *fsm.State, table string) map[uint64]int {
	records, _ := n.FSM().History().Records(state, table)
	current, _ := state.Table(table)
	owns := n.Owner(table)

	counts := map[uint64]int{}
	count := 0
	if current != nil {
		count = n.countOwn(table, current.Table)
	}
	for _, record := range slices.Backward(records) {
		version := record.Index - 1
		switch {
		case record.Before != nil:
			version = record.Before.Version
			count = n.countOwn(table, record.Before.Table)
		case record.Whole || !owns(record.Key):
			continue
		case record.Old == nil && record.New != nil:
			count--
		case record.Old != nil && record.New == nil:
			count++
		}
		counts[version] = count
	}
	return counts
}
