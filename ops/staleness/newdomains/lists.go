package newdomains

// smtpd(8) must restart when a list of domains gains or loses a domain, but not for every change of its table: by default,
// virtual_alias_domains is $virtual_alias_maps, so the list shares its table with the aliases.
//
//	example.org       anything           a domain
//	ann@example.org   ann@example.net    an alias
//	postmaster        ann@example.net    an alias for a local name
//
// Invariant: every change counts that does not have the form of an alias. A needless restart costs one process, while a missed one bounces
// mail. A domain without a dot whose value is an address, such as "intranet ann@example.net", has that form, and causes no restart.

import (
	"bytes"

	"postraft/dict"
	"postraft/fsm"
)

// Lists has the raft tables in which Postfix looks up domains, by name, as they were at one time. It must not change once it is in use.
type Lists map[string]Version

// HasSameDomains reports whether no table has gained or lost a domain between two versions of the lists.
func (l Lists) HasSameDomains(other Lists) bool {
	if len(l) != len(other) {
		return false
	}
	for name, version := range l {
		otherVersion, exists := other[name]
		if !exists || !haveSameDomains(version, otherVersion) {
			return false
		}
	}
	return true
}

// Lacks reports whether a table lacks a folded domain. isKnown is false if the lists do not have that table.
func (l Lists) Lacks(raftTable string, domain []byte) (isLacking, isKnown bool) {
	version := l[raftTable]
	if version.Table == nil {
		return false, false
	}
	return version.lacks(domain), true
}

func haveSameDomains(before, after Version) bool {
	switch {
	case before.Table == after.Table:
		return true
	case before.Table == nil || after.Table == nil:
		return false
	case before.Table.ContentDigest() == after.Table.ContentDigest():
		return true
	case dict.IsPattern(before.Table.Type) || dict.IsPattern(after.Table.Type):
		return false // The domains of a pattern cannot be listed.
	}
	for change := range fsm.Diff(before.Table.Table, after.Table.Table) {
		if !isAlias(change) && before.has(change.Key) != after.has(change.Key) {
			return false
		}
	}
	return true
}

func isAlias(change fsm.Change) bool {
	if bytes.ContainsRune(change.Key, '@') {
		return true
	}
	leadsToAddress := bytes.ContainsRune(change.Old, '@') || bytes.ContainsRune(change.New, '@')
	return leadsToAddress && !bytes.ContainsRune(change.Key, '.')
}
