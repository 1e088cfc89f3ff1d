package people

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/route"
)

// This file decides whose address something is. The rule:
//
//	An address is the person's if its mail goes to nobody else, and it has no mailbox of its own.
//
// So jobs@, which is only an alias for carol@, is Carol's. boss@ is not, even while all of its mail is forwarded to her. A wrong "yes"
// closes a colleague's address, so every doubt counts against the person.

type owner int

const (
	somebodyElse owner = iota
	thePerson
	unknownOwner // a table cannot be read, or the caller may not see it
)

// An identity is what is certain about a person. Everything else is derived from it.
type identity struct {
	roots    []string // the addresses that the caller has named, in each spelling
	accounts []string // the UNIX accounts that get their mail; each has an address in every local domain
	private  []string // the addresses in foreign domains to which they are forwarded
	listedIn []string // the domains in which they have a listed mailbox

	handedOver map[string]bool // the keys that go to somebody else, together with what leads to them
}

// identify returns the identity of whoever has some addresses.
func (d *Directory) identify(addresses ...string) identity {
	var id identity
	for _, address := range addresses {
		id.roots = append(id.roots, domains.KeySpellings(address)...)
	}
	// The list grows, because carol@old.example and "carol@example.com carol" are only other ways to name a mailbox.
	for i := 0; i < len(id.roots); i++ {
		root := id.roots[i]
		hop := d.permanentHop(root)
		if hop.Address != root {
			continue // An extension does not stand for the whole person.
		}
		if hop.Mailbox == route.MailboxListed {
			id.listedIn = append(id.listedIn, mailaddr.Domain(root))
		}
		if namesAccount(hop) {
			id.accounts = append(id.accounts, mailaddr.LocalPart(root))
		}
		for _, next := range hop.Next {
			class := d.Classify(mailaddr.Domain(next))
			isSameMailbox := hop.KeepsUser || class == domains.Local && mailaddr.LocalPart(next) == mailaddr.LocalPart(root)
			switch {
			case slices.Contains(id.roots, next):
			case isSameMailbox:
				id.roots = append(id.roots, next)
			case class == domains.Foreign && hop.HasOwnAlias():
				id.private = append(id.private, next)
			}
		}
	}
	return id
}

// namesAccount reports whether an address is a local name, and no entry for its particular domain leads away from that.
func namesAccount(hop route.Hop) bool {
	return hop.IsLocal && (!strings.Contains(hop.Key, "@") || slices.Contains(hop.Next, hop.Address))
}

// An ownership applies the rule for one person, and remembers its verdicts.
type ownership struct {
	*Directory
	identity
	verdicts map[string]owner
	isDirect map[string]bool // the traced addresses that are the person's without any alias
}

func (d *Directory) newOwnership(id identity) *ownership {
	return &ownership{Directory: d, identity: id, verdicts: map[string]owner{}, isDirect: map[string]bool{}}
}

func (o *ownership) clone() *ownership {
	return &ownership{Directory: o.Directory, identity: o.identity, verdicts: maps.Clone(o.verdicts), isDirect: maps.Clone(o.isDirect)}
}

// ownsDirectly reports whether an address is the person's without any alias.
func (o *ownership) ownsDirectly(address string) bool {
	if slices.Contains(o.roots, address) {
		return o.isRoot(o.permanentHop(address)) // ownerOf does not trace these.
	}
	return o.owns(address) && o.isDirect[address]
}

func (o *ownership) owns(address string) bool {
	return o.ownerOf(address) == thePerson
}

// ownerOf returns the owner of a folded recipient, which may lack its domain.
func (o *ownership) ownerOf(address string) owner {
	if slices.Contains(o.roots, address) {
		return thePerson
	}
	if _, isJudged := o.verdicts[address]; !isJudged && !isDomainWide(address) {
		// An alias that leads back to itself finds this verdict. That is right, because such an alias keeps a copy.
		o.verdicts[address] = somebodyElse
		hop := o.permanentHop(address)
		if o.isRoot(hop) {
			o.isDirect[address] = true
		}
		verdict := o.ownerOfHop(hop)
		o.verdicts[address] = verdict
	}
	return o.verdicts[address]
}

func (o *ownership) ownerOfHop(hop route.Hop) owner {
	switch {
	case o.isRoot(hop):
		return thePerson
	case hop.Mailbox == route.MailboxUnknown:
		return unknownOwner
	case o.handedOver[hop.Key], !o.isAloneIn(hop.Next):
		return somebodyElse
	case hop.KeepsUser, hop.Mailbox == route.MailboxAbsent:
		return thePerson
	case hop.Mailbox == route.MailboxPossible && slices.Contains(o.listedIn, mailaddr.Domain(hop.Address)):
		return thePerson // The domain accepts any address, but it does list its mailboxes.
	default:
		return somebodyElse
	}
}

// isRoot is ownsDirectly for an address that has been traced.
func (o *ownership) isRoot(hop route.Hop) bool {
	return slices.Contains(o.roots, hop.Address) || namesAccount(hop) && slices.Contains(o.accounts, mailaddr.LocalPart(hop.Address))
}

// isAloneIn reports whether some recipients are the person and nobody else.
func (o *ownership) isAloneIn(recipients []string) bool {
	isSomebodyElse := func(recipient string) bool { return !slices.Contains(o.private, recipient) && !o.owns(recipient) }
	return !slices.ContainsFunc(recipients, isSomebodyElse) && slices.ContainsFunc(recipients, o.owns)
}
