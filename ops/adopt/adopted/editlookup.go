package adopted

// For each recipient whom Postfix does not find, the EditGuard asks whether an edit adds that address. This file turns the additions of an
// original file into the stale.Edit that answers this question.

import (
	"bytes"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/adopt/adoptedfile"
)

// newEdit returns the edit for the result of f.Additions, which must not be nil.
func (m *Monitor) newEdit(f *adoptedfile.TrackedFile, additions *fsm.Table) stale.Edit {
	if !dict.IsPattern(additions.Type) {
		return stale.Edit{Table: f.Table, Path: f.Path, AddsDomain: hasDomainKey(additions), Lookup: additions.Get}
	}
	current := m.config.Table(f.Table)
	lookup := func(key []byte) (value []byte, found bool) { return matchAddedRule(current, additions, key) }
	return stale.Edit{Table: f.Table, Path: f.Path, AddsDomain: true, Lookup: lookup} // Any rule may match a domain.
}

// matchAddedRule finds an address that the merged rules match, and the current rules do not. current may be nil.
func matchAddedRule(current, merged *fsm.Table, key []byte) (value []byte, found bool) {
	user, domain, _ := mailaddr.Cut(key)
	if len(user) == 0 || len(domain) == 0 {
		return nil, false // Postfix looks up no parts of an address in a pattern table.
	}
	after, _ := merged.Match(key, 0) // Rules that fail would add nobody.
	if !after.Found || current == nil {
		return after.Value, after.Found
	}
	before, _ := current.Match(key, 0)
	return after.Value, !before.Found
}

// hasDomainKey reports whether a key looks like example.com.
func hasDomainKey(entries *fsm.Table) bool {
	for key := range entries.All() {
		if bytes.ContainsRune(key, '.') && !bytes.ContainsRune(key, '@') {
			return true
		}
	}
	return false
}
