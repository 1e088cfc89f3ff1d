package aliases

// The kind of a candidate decides which addresses are traced for it:
//
//	sales@example.com  ann, bob     virtualAlias   sales@example.com
//	postmaster:        root         localAlias     postmaster in the first domain of mydestination
//	/^sales-/          ann, bob     recipientList  ann and bob
//	example.com        OK           newDomain      an invented address in example.com

import (
	"strings"

	"postraft/dict"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
)

// A candidateKind says how the mail of an entry is traced.
type candidateKind int

const (
	virtualAlias  candidateKind = iota // the key is an address, a local part or @domain
	localAlias                         // the key is a name in aliases(5)
	recipientList                      // the key is not an address, so each member is traced by itself
	newDomain                          // the key is a domain that has joined an address class
	domainRoute                        // the key has been deleted from a transport(5) table
)

// A candidate is an entry whose mail has to be traced, usually an alias.
type candidate struct {
	model.Entry
	kind    candidateKind
	members string // the addresses to which it sends mail, as written

	// Flush sets the remaining fields.
	isSuspect bool     // the screen could not prove that all its mail arrives
	weight    int      // the number of addresses in its expansion, unless it is suspect
	verdict   verdict  // the zero value unless it was traced
	classes   []string // the address classes of a newDomain, if they conflict
}

// aliasCandidate returns the candidate for an entry that redirects mail; see model.Entry.IsAlias.
func aliasCandidate(e model.Entry, uses model.Uses) candidate {
	alias := candidate{Entry: e, kind: virtualAlias, members: e.Value}
	switch {
	case uses.HasRole(catalog.LocalAliases):
		alias.kind = localAlias
	case e.IsRule() || uses.HasRole(catalog.BCC):
		alias.kind = recipientList
	}
	return alias
}

// isDomain reports whether the key is a domain, so that the traced address is an invented one.
func (cand *candidate) isDomain() bool {
	return cand.kind == newDomain || cand.kind == domainRoute
}

func (c *Checker) addressesOf(cand *candidate) []string {
	switch {
	case cand.kind == recipientList && c.Uses[cand.Table].HasRole(catalog.Aliases):
		return c.TracerAfter.Members(cand.members)
	case cand.kind == recipientList && strings.ContainsAny(cand.members, `"\`):
		return []string{cand.members} // Postfix does not parse a BCC or REDIRECT address, so the quotes become a part of the name.
	case cand.kind == recipientList:
		return dict.RecipientAddresses(cand.members)
	case cand.kind == localAlias:
		if domains := c.LiteralDomains(model.MyDestination); len(domains) > 0 {
			return []string{cand.Key + "@" + domains[0]}
		}
		return []string{cand.Key}
	case cand.kind == virtualAlias && strings.HasPrefix(cand.Key, `"`):
		return dict.RecipientAddresses(cand.Key)
	case cand.kind == virtualAlias && !strings.HasPrefix(cand.Key, "@"):
		return []string{cand.Key}
	default:
		return []string{model.SampleAddress(cand.Key)}
	}
}
