package newdomains

// This file finds the domains that were added between two versions of a table.

import (
	"bytes"
	"math"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/fsm"
)

// A Version is the content of a table at one time.
type Version struct {
	Table *fsm.Table     // nil if the table does not exist
	Copy  *fallback.Copy // nil unless the table is a fallback copy, whose entries are the encoded answers of a server
}

// Lookup implements stale.Tables for the one table of the version.
func (v Version) Lookup(_ string, key []byte) (value []byte, found bool, err error) {
	return v.Table.Lookup(dict.Query{Key: key, Budget: math.MaxInt})
}

// lacks reports whether the table answers "not found" for a domain. A lookup that fails defers the mail, and is no such answer.
func (v Version) lacks(domain []byte) bool {
	if v.Copy != nil {
		answer, err := v.Copy.Lookup(v, domain)
		return err == nil && !answer.Found
	}
	_, found, err := v.Lookup("", domain)
	return err == nil && !found
}

// has reports whether the table finds a domain. If the lookup fails, the table neither has nor lacks it.
func (v Version) has(domain []byte) bool {
	if v.Copy != nil {
		answer, err := v.Copy.Lookup(v, domain)
		return err == nil && answer.Found
	}
	_, found, err := v.Lookup("", domain)
	return err == nil && found
}

// addedDomains returns the domains that after has and before lacks. isComplete is false if there are more than limit, or if the table
// consists of patterns, whose domains cannot be enumerated.
func addedDomains(before, after Version, limit int) (domains []string, isComplete bool) {
	if dict.IsPattern(before.Table.Type) || dict.IsPattern(after.Table.Type) {
		return nil, false
	}
	for change := range fsm.Diff(before.Table.Table, after.Table.Table) {
		// The table may contain addresses too, because virtual_alias_domains defaults to $virtual_alias_maps.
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
