package people

import (
	"slices"
	"strings"

	"postraft/ops/internal/service/domains"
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

	handedOver []string // the keys that go to somebody else, together with what leads to them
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
		hop := d.usualHop(root)
		if hop.Address != root {
			continue // An extension does not stand for the whole person.
		}
		if hop.Mailbox == route.MailboxListed {
			id.listedIn = append(id.listedIn, domainOf(root))
		}
		if namesAccount(hop) {
			id.accounts = append(id.accounts, userOf(root))
		}
		for _, next := range hop.Next {
			class := d.Classify(domainOf(next))
			isSameMailbox := hop.KeepsUser || class == domains.Local && userOf(next) == userOf(root)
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

// A judge applies the rule for one person, and remembers its verdicts.
type judge struct {
	*Directory
	identity
	verdicts map[string]owner
}

func (d *Directory) newJudge(id identity) *judge {
	return &judge{Directory: d, identity: id, verdicts: map[string]owner{}}
}

func (j *judge) owns(address string) bool {
	return j.ownerOf(address) == thePerson
}

// ownerOf returns the owner of a folded recipient, which may lack its domain.
func (j *judge) ownerOf(address string) owner {
	if slices.Contains(j.roots, address) {
		return thePerson
	}
	if _, isJudged := j.verdicts[address]; !isJudged && !isDomainWide(address) {
		// An alias that leads back to itself finds this verdict. That is right, because such an alias keeps a copy.
		j.verdicts[address] = somebodyElse
		verdict := j.ownerOfHop(j.usualHop(address))
		j.verdicts[address] = verdict
	}
	return j.verdicts[address]
}

func (j *judge) ownerOfHop(hop route.Hop) owner {
	switch {
	case j.isRoot(hop):
		return thePerson
	case hop.Mailbox == route.MailboxUnknown:
		return unknownOwner
	case slices.Contains(j.handedOver, hop.Key), !j.isAloneIn(hop.Next):
		return somebodyElse
	case hop.KeepsUser, hop.Mailbox == route.MailboxAbsent:
		return thePerson
	case hop.Mailbox == route.MailboxPossible && slices.Contains(j.listedIn, domainOf(hop.Address)):
		return thePerson // The domain accepts any address, but it does list its mailboxes.
	default:
		return somebodyElse
	}
}

// isRoot reports whether an address is the person's without any alias.
func (j *judge) isRoot(hop route.Hop) bool {
	return slices.Contains(j.roots, hop.Address) || namesAccount(hop) && slices.Contains(j.accounts, userOf(hop.Address))
}

// isAloneIn reports whether some recipients are the person and nobody else.
func (j *judge) isAloneIn(recipients []string) bool {
	isSomebodyElse := func(recipient string) bool { return !slices.Contains(j.private, recipient) && !j.owns(recipient) }
	return !slices.ContainsFunc(recipients, isSomebodyElse) && slices.ContainsFunc(recipients, j.owns)
}
