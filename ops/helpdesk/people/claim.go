package people

import (
	"slices"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/route"
)

// Adding a person and renaming one both give somebody a new address. This file has their common steps: claim makes the address
// available, keepOwnMail stops other entries from diverting its mail, and requireDeliverable verifies the result.
//
// The steps examine the hop of the address in the draft. For ann@example.com under the catch-all "@example.com office@example.com", it has
// the Key "@example.com", and office@ as Next.

// claim deletes the entries with which an earlier departure has closed an address. It returns the first hop of the address after that,
// from which the caller decides whether it is in use. It fails for an address that cannot be given to anybody.
func (p *planner) claim(address string) (route.Hop, error) {
	if !p.isGranted(address) {
		return route.Hop{}, api.Errorf(api.Denied, "the address %s is not in one of your domains", address)
	}
	if p.Classify(mailaddr.Domain(address)) == domains.Foreign {
		return route.Hop{}, api.Errorf(api.BadData, "the relays take no mail for %s; check its spelling, or add the domain first",
			mailaddr.Domain(address))
	}
	if err := p.deleteRefusals(address); err != nil {
		return route.Hop{}, err
	}

	hop := p.hop(p.draft.Current, address)
	if hop.Mailbox == route.MailboxUnknown {
		return hop, errCannotTell(address)
	}
	if hop.Address != address {
		// For ann+news@, the hop describes ann@. Her alias and her mailbox do not make ann+news@ itself count as in use.
		hop.Key = ""
		hop.Mailbox = route.MailboxAbsent
	}
	return hop, nil
}

// isUnforwardedMailbox reports whether an address has a mailbox, and no alias of its own that leads elsewhere. Mail panels give each
// mailbox an alias to itself, which is not a forward. In a domain that accepts any address, that alias is the only sign of the mailbox.
func isUnforwardedMailbox(hop route.Hop) bool {
	if hop.HasOwnAlias() {
		return hop.Mailbox != route.MailboxAbsent && slices.Equal(hop.Next, []string{hop.Address})
	}
	return hop.Mailbox == route.MailboxListed
}

// keepOwnMail gives a mailbox an alias to itself if Postfix would otherwise apply a less specific alias to it: a catch-all, or that of
// ann@ for the mailbox ann-marie@ where "-" is the recipient delimiter. An alias domain, such as "@old.example @example.com", is no
// reason for that, because it leads to the same person.
func (p *planner) keepOwnMail(address string) error {
	hop := p.hop(p.draft.Permanent, address)
	isAliasDomain := isDomainWide(hop.Key) && hop.KeepsUser
	if !usesFallbackAlias(address, hop) || isAliasDomain {
		return nil
	}
	return p.addAlias(address, address)
}

// requireDeliverable returns an error if the draft lets the mail for an address reach nobody.
func (p *planner) requireDeliverable(address string) error {
	if p.Tracer == nil {
		return nil
	}
	// An entry that the caller cannot see can stop the mail too. The error reveals no more than a message to that address would.
	var recipients []string
	p.Batch(func() {
		tracer := p.Tracer(p.draft.Permanent)
		tracer.Hidden = nil
		recipients = recipientsForLocalSender(tracer, address)
	})
	if len(recipients) == 0 {
		return api.Errorf(api.Refused, "the mail for %s would reach no mailbox; check where it is delivered, or ask your mail administrator", address)
	}
	return nil
}

func errCannotTell(address string) error {
	return api.Errorf(api.Refused, "a table that you cannot read decides where the mail for %s goes; ask your mail administrator", address)
}

// errInUse returns the refusal of an address that is somebody's. It names a running forward if that is all that remains of the address.
func (p *planner) errInUse(address string) error {
	// The refusals have been checked by claim. With one of them, a mailbox that a directory still lists is nobody's.
	refusals, _ := p.refusalsOf(address)
	isFreeAfterwards := len(refusals) > 0 || !p.isInUse(p.draft.Permanent, p.hop(p.draft.Permanent, address))
	for _, alias := range p.entriesOf(p.ListTables, address) {
		if alias.IsTemporary() && isFreeAfterwards {
			return api.Errorf(api.Exists, "the mail for %s is still forwarded to %.200s until %s; end that forward first, or choose another address",
				address, alias.Temporary.Value, alias.Expires.Local().Format("2 Jan 2006, 15:04 MST"))
		}
	}
	return api.Errorf(api.Exists, "the address %s is already in use; choose another one, or end its present use first", address)
}
