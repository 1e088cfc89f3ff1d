package people

// The guess whether an address belongs to a person or to a list (personal.go) asks its questions through an addressBook. This file
// answers them from the tables of a Directory.

import (
	"postraft/dict/mailaddr"
	"postraft/ops/route"
)

// isPersonal reports whether an address seems to belong to one person, in the tables as they were before a change.
func (d *Directory) isPersonal(before Draft, address string) bool {
	return seemsPersonal(directoryBook{directory: d, before: before}, address)
}

// A directoryBook is the addressBook of a Directory. It finds permanent aliases in the stored tables. Temporary aliases and domains are
// those of before, which has the previous items if the change has already been committed.
type directoryBook struct {
	directory *Directory
	before    Draft
}

func (b directoryBook) lookUp(address string) addressInfo {
	hop := b.directory.permanentHop(address)
	return addressInfo{
		address:        hop.Address,
		recipients:     hop.Next,
		hasAlias:       hop.HasOwnAlias(),
		hasMailbox:     hop.Mailbox == route.MailboxListed,
		mayHaveMailbox: hop.Mailbox != route.MailboxAbsent,
		isShrunkList:   len(hop.Next) == 1 && !isMailbox(hop) && b.directory.hasShrunkToOne(address),
	}
}

func (b directoryBook) followAliases(address string) string {
	chain := b.directory.aliasChain(address)
	if len(chain) == 0 {
		return address
	}
	return chain[len(chain)-1]
}

func (b directoryBook) currentRecipients(address string) []string {
	return b.directory.hop(b.before.Current, address).Next
}

func (b directoryBook) isInOwnDomain(address string) bool {
	return b.directory.hosts(b.before.Permanent, mailaddr.Domain(address))
}
