package people

import (
	"slices"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/route"
)

// This file closes the addresses of a departing person, whose own entries are already deleted in the draft. Often Postfix then rejects them
// as unknown. But an address stays valid if its domain accepts any recipient, has a catch-all, or lists the mailbox outside postraft. So
// each address is traced through the draft, and gets a further entry only while its mail still arrives.
//
// Under a catch-all, the address needs an alias to itself. smtpd(8) accepts any address that has an alias, so the mail would bounce
// later, to a sender who may be forged. Only an access rule rejects it at RCPT.

// closeAddresses gives each address the Outcome. Only the main address must get it; for the others, a rejection is enough.
func (p *departurePlanner) closeAddresses() error {
	p.indexIndirectAddresses()
	for _, address := range p.person.addresses {
		if p.mustStop() {
			break
		}
		err := p.closeAddress(address)
		if err != nil && address == p.person.Address {
			return err
		}
	}
	p.reportLateBounces()
	return nil
}

// closeAddress gives an address the Outcome. If that is impossible, it still tries to reject the address, and returns an error.
func (p *departurePlanner) closeAddress(address string) error {
	if !p.isGranted(address) || p.Classify(mailaddr.Domain(address)) == domains.Foreign {
		if p.Outcome == Reject {
			return nil
		}
		return api.Errorf(api.Refused, "the address %s is not in one of your domains, so it can only be removed from the lists", address)
	}

	if namesakes := slices.DeleteFunc(p.namesakes(address), p.person.has); len(namesakes) > 0 {
		return p.closeBesideNamesakes(address, namesakes)
	}

	switch p.Outcome {
	case Moved:
		return p.rejectAsMoved(address)
	case Forward:
		// This takes effect when the forward expires. An access rule would reject the forwarded mail too.
		p.rejectAsUnknown(address)
		return p.forward(address)
	default:
		p.rejectAsUnknown(address)
		p.rejectAtRCPT(address, unknownUserRule)
		return nil
	}
}

// rejectAsUnknown adds the entries that make Postfix reject an address. If they do not help, it adds none.
func (p *departurePlanner) rejectAsUnknown(address string) {
	if !p.arrives(address) && !p.arrivesIndirectly(address) {
		return
	}
	rollBack := p.checkpoint()
	p.addTransport(address, unknownUserTransport)
	if !p.hideCatchAll(address) {
		rollBack()
	}
}

// rejectAsMoved makes Postfix reject an address with the new one in its reply.
func (p *departurePlanner) rejectAsMoved(address string) error {
	hasReply := p.setInFirstTable(domains.RelocatedMaps, address, p.Successor)
	if !hasReply {
		hasReply = p.addTransport(address, movedUserTransport+p.Successor)
	}
	if !hasReply {
		p.rejectAsUnknown(address)
		return api.Errorf(api.Refused, "no table that you may change can answer with a new address; choose a forward instead")
	}
	p.hideCatchAll(address)
	p.rejectAtRCPT(address, movedUserRule+p.Successor)
	return nil
}

// rejectAtRCPT adds an access rule for an address whose mail would be accepted and then bounce. If no rule helps, it adds none.
func (p *departurePlanner) rejectAtRCPT(address, rule string) {
	if !p.bouncesLate(address) {
		return
	}
	for _, table := range p.tablesWhere(isRecipientAccess) {
		if !p.Writable(table) {
			continue
		}
		rollBack := p.checkpoint()
		at := api.Place{Table: table, Key: address}
		p.set(at, p.planned(at).WithPermanent([]byte(rule)))
		if !p.bouncesLate(address) {
			return
		}
		rollBack()
	}
}

// reportLateBounces adds a remark if Postfix will accept mail for one of the person's addresses that reaches nobody.
func (p *departurePlanner) reportLateBounces() {
	addresses := slices.DeleteFunc(p.person.allAddresses(), func(address string) bool { return !p.bouncesLate(address) })
	if len(addresses) == 0 {
		return
	}
	subject := "Mail for " + strings.Join(addresses, ", ")
	if p.Outcome == Forward {
		subject = "After the last day, mail for " + strings.Join(addresses, ", ")
	}
	p.remark(subject + " is first accepted, because of an alias for the whole domain. It then bounces to its sender, who may be forged.")
}

// bouncesLate reports whether an alias makes the SMTP server accept mail for an address that reaches nobody, once no forward applies.
func (p *departurePlanner) bouncesLate(address string) bool {
	if p.Tracer == nil || !p.isGranted(address) || p.mustStop() {
		return false
	}
	if hasAlias := p.hop(p.draft.Permanent, address).Key != ""; !hasAlias || p.arrives(address) {
		return false
	}
	isAccepted := false
	p.Batch(func() { isAccepted = len(p.traceFrom(p.draft.Permanent, stranger, address).Destinations) > 0 })
	return isAccepted
}

// hideCatchAll gives an address an alias to itself if that stops its mail. Postfix expands aliases first, so a catch-all would otherwise
// lead the mail past a rejection. The result is false if the mail still arrives.
func (p *departurePlanner) hideCatchAll(address string) (isClosed bool) {
	if !p.arrives(address) {
		return true
	}
	rollBack := p.checkpoint()
	p.setInFirstTable(domains.AliasMaps, address, address)
	if p.arrives(address) {
		rollBack()
		return false
	}
	return true
}

// closeBesideNamesakes is closeAddress for carol@ if carol-ann@ is a colleague; see namesakes.go. A rejection would apply to both.
func (p *departurePlanner) closeBesideNamesakes(address string, namesakes []string) error {
	var err error
	switch p.Outcome {
	case Moved:
		err = api.Errorf(api.Refused, "an answer with the new address would also reject the mail for %s; choose a forward instead", namesakes[0])
	case Forward:
		err = p.forward(address)
	}
	p.spareNamesakes(namesakes)
	if p.arrives(address) || p.arrivesIndirectly(address) {
		p.remark("An entry that rejects " + address + " would also reject " + namesakes[0] + ", so none is added.")
	}
	return err
}

// addTransport routes an address, and reports whether it could. Postfix consults no transport table for an alias domain.
func (p *departurePlanner) addTransport(address, transport string) bool {
	if p.Classify(mailaddr.Domain(address)) == domains.Alias {
		return false
	}
	return p.setInFirstTable(domains.TransportMaps, address, transport)
}

// forward adds the temporary alias to the successor.
func (p *departurePlanner) forward(address string) error {
	at := api.Place{Table: p.FirstWritable(domains.AliasMaps), Key: address}
	if at.Table == "" {
		return api.Errorf(api.Refused, "a forward needs a table of aliases that you may change, and there is none")
	}
	forward := p.planned(at).PutTemporary([]byte(p.Successor), p.Until)
	p.set(at, forward.WithNote(departureNotePrefix+p.person.Address))
	return nil
}

// arrives reports whether mail for an address may reach anybody once no forward applies. Blind copies, as for an archive, do not count.
func (p *departurePlanner) arrives(address string) bool {
	if p.Tracer == nil || !p.isGranted(address) || p.mustStop() {
		return false
	}
	arrives := false
	p.Batch(func() {
		tracer := p.Tracer(p.draft.Permanent)
		result, err := tracer.TraceTables(route.Mail{To: address})
		mayBeAccepted := err == nil && (result.Result == route.Accepted || result.Result == route.Unknown)
		arrives = mayBeAccepted && len(reached(tracer.Destinations(address))) > 0
	})
	return arrives
}

// arrivesIndirectly reports whether an address still gets mail by way of an alias domain, for example. Postfix validates only the
// recipient that the client has sent.
func (p *departurePlanner) arrivesIndirectly(address string) bool {
	return slices.ContainsFunc(p.indirectTo[address], p.arrives)
}

func (p *departurePlanner) indexIndirectAddresses() {
	p.indirectTo = map[string][]string{}
	for _, indirect := range p.person.indirect {
		if p.mustStop() {
			return
		}
		for _, next := range p.permanentHop(indirect).Next {
			p.indirectTo[next] = append(p.indirectTo[next], indirect)
		}
	}
}
