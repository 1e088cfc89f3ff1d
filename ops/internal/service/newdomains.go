package service

// smtpd(8) asks trivial-rewrite(8) for the address class of a recipient, and caches the answer until it exits. A process that has
// refused to relay for an address therefore keeps refusing it after its domain was added. That typically hits the postmaster who
// has tested the address just before the change.

import (
	"bytes"
	"iter"
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
)

// newDomainWarnings warns if some changes of a table with the given uses add a hosted domain.
func newDomainWarnings(table string, uses []catalog.Use, changes iter.Seq[fsm.Change]) []api.Warning {
	listsDomains := slices.ContainsFunc(uses, func(use catalog.Use) bool { return catalog.Of(use).Role == catalog.Domains })
	if !listsDomains {
		return nil
	}
	for change := range changes {
		if change.Old == nil && change.New != nil && isDomainEntry(change.Key, change.New) {
			return []api.Warning{{
				Kind:  api.WarnCachedRejection,
				Table: table,
				Text: "a running SMTP server that has rejected an address in a new domain may keep doing so until it exits " +
					`or Postfix is reloaded ("postfix reload" on that relay)`,
			}}
		}
	}
	return nil
}

// isDomainEntry tells a domain from an alias. By default virtual_alias_maps has both, and the key of an alias may be a bare name
// such as john.doe.
func isDomainEntry(key, value []byte) bool {
	return bytes.ContainsRune(key, '.') && !bytes.ContainsRune(key, '@') && !bytes.ContainsRune(value, '@')
}
