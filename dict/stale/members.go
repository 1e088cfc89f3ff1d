package stale

// cleanup(8) looks up each member of an alias in virtual_alias_maps, and RETRY for one member defers the whole message. Its lookups cannot
// be told from those with which smtpd(8) validates a recipient. For example:
//
//	team@example.com   ann@example.com, jobs@example.com   in the raft table
//	jobs@example.com   bob@example.com                     only in an unmerged edit
//
// RETRY for jobs@example.com would keep the mail of the list from Ann, and return it to its sender after five days. An outage is over by
// then, but an edit may wait for weeks. So such a member counts as unknown until the edit is merged.

import (
	"hash/maphash"
	"slices"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// Aliases says where Postfix finds the members of aliases.
type Aliases struct {
	Tables []string // the raft tables whose values are lists of recipients
	Origin string   // myorigin, folded, which is the domain of a member without one
}

// Members returns the members of all aliases, each with its extension. It reads whole tables, so the caller should keep the result until
// one of them changes.
func (r *Rule) Members(tables Lister) Targets {
	members := Targets{seed: maphash.MakeSeed()}
	for _, table := range r.Aliases.Tables {
		for _, value := range tables.Entries(table) {
			for member := range addressesIn(value) {
				address := dict.AppendFoldAs(nil, member, r.NoUTF8)
				if _, _, hasAt := mailaddr.Cut(address); !hasAt {
					address = append(address, "@"+r.Aliases.Origin...)
				}
				members.add(address)
			}
		}
	}
	members.sort()
	return members
}

// MayExpandAlias reports whether a miss that would reject the current recipient may also come from cleanup(8), while it expands an alias.
// members is costly, and is called only for a miss in virtual_alias_maps.
func (s *Search) MayExpandAlias(rule *Rule, miss Miss, members func() Targets) bool {
	isInAliases := rule.Deciders[miss.Table].Domains != nil
	if !isInAliases {
		return false
	}
	// An extension may belong to the member, or may have come from the address of the alias.
	plain := slices.Concat(s.user, []byte("@"), s.domain)
	known := members()
	return known.contains(plain) || known.contains(s.extended)
}
