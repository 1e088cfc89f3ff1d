package people

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/route"
)

// A NameChange gives a person another address. Afterwards, mail for both addresses reaches the person.
//
// Usually the entries move to the new address, and the old one becomes its alias. But a mailbox cannot move if it is a UNIX account, or
// has its entry or its transport in a table that the caller cannot change. Then the new address becomes an alias of the old one.
type NameChange struct {
	Address    string `json:"address"`
	NewAddress string `json:"new_address"`
}

// Plan implements Event.
func (e NameChange) Plan(d *Directory) (Plan, error) {
	from, err := ParseAddress(e.Address)
	if err != nil {
		return Plan{}, err
	}
	to, err := ParseAddress(e.NewAddress)
	if err != nil {
		return Plan{}, err
	}
	if from == to {
		return Plan{}, api.Errorf(api.BadData, "enter a new address that differs from the present one")
	}
	if !d.isGranted(from) {
		return Plan{}, api.Errorf(api.Denied, "the address %s is not in one of your domains", from)
	}

	p := namePlanner{planner: d.newPlanner(), from: from, to: to, old: d.permanentHop(from), person: d.Find(from)}
	if err := p.claimNewAddress(); err != nil {
		return Plan{}, err
	}
	p.copySettings()
	if p.canMove() && p.keepsTransport() {
		err = p.move()
	} else {
		p.remark("The mailbox or forward of " + from + " cannot be renamed here, so the new address becomes an alias for it.")
		err = p.addAlias(to, from)
	}
	if err != nil {
		return Plan{}, err
	}
	for _, address := range []string{to, from} {
		p.spareNamesakes(p.namesakes(address))
		if err := p.requireDeliverable(address); err != nil {
			return Plan{}, err
		}
	}
	p.sendUnderNewName(senderCanonicalMaps, "canonical_maps")
	p.reportRemainingSenders()
	p.reportUnlistedNamesakes(from)
	plan := p.finish()
	plan.Intent = Intent{Diverted: []string{from}, OldName: from, NewName: to}
	if len(plan.Edits) == 0 {
		return Plan{}, api.Errorf(api.Exists, "the address %s already leads to this person, and the mailbox cannot be renamed here", to)
	}
	return plan, nil
}

type namePlanner struct {
	*planner
	from   string
	to     string
	old    route.Hop // of from
	person Person
}

// claimNewAddress returns an error unless the person exists, and the new address is free or already theirs. It plans the
// deletion of what occupies that address: the refusals of a departure, or the person's own alias.
func (p *namePlanner) claimNewAddress() error {
	if p.old.Mailbox == route.MailboxUnknown {
		return errCannotTell(p.from)
	}
	wanted, err := p.claim(p.to)
	if err != nil {
		return err
	}
	isGone := p.old.Mailbox == route.MailboxAbsent && !p.old.HasOwnAlias()
	isStillNamed := len(p.person.Lists)+len(p.person.Aliases) > 0
	isDangling := isGone && isStillNamed && !p.old.KeepsUser
	isOnlyExtension := p.old.Address != p.from
	switch {
	case isDangling && wanted.Mailbox == route.MailboxListed:
		// A directory has renamed the mailbox already, and the aliases have to follow.
		p.remark("The mailbox " + p.to + " already exists. Make sure that it is this person's.")
	case isGone, isOnlyExtension:
		return errUnknownAddress(p.from)
	case slices.Contains(p.person.owners.roots, p.to):
		// Both addresses name the same mailbox, as in an alias domain.
		return p.errInUse(p.to)
	case p.person.has(p.to):
		// One of the person's aliases becomes the main address. If it stayed, the two addresses would form a loop.
		for _, alias := range p.entriesOf(p.ListTables, p.to) {
			p.set(alias.Place, dict.Item{})
		}
	case p.isInUse(p.draft.Current, wanted):
		return p.errInUse(p.to)
	}
	return nil
}

// canMove reports whether the caller can change everything that makes the old address what it is.
func (p *namePlanner) canMove() bool {
	mailboxes := p.entriesFor(p.mailboxTables(), p.from)
	isReadOnly := func(entry Entry) bool { return !p.Writable(entry.Table) }
	switch {
	case p.old.HasOwnAlias() && p.isOutside(p.old):
		return false // The alias is in a pattern table, or outside postraft.
	case slices.ContainsFunc(slices.Concat(mailboxes, p.person.Forwards), isReadOnly):
		return false
	case p.old.IsLocal:
		return false // Accounts and local aliases are shared by all local domains.
	case p.old.Mailbox == route.MailboxAbsent:
		return true // The address is only an alias.
	case p.Classify(mailaddr.Domain(p.from)) != p.Classify(mailaddr.Domain(p.to)):
		return false // Each address class has its own tables of mailboxes.
	default:
		// The mailbox either needs no entry, or has one in a raft table.
		return p.old.Mailbox == route.MailboxPossible || len(mailboxes) > 0
	}
}

// keepsTransport reports whether the old address has no transport of its own, or the draft gives the same one to the new address. It asks
// all tables, because a transport in a file or a hidden table cannot be copied, and the mail would then go to another server.
func (p *namePlanner) keepsTransport() bool {
	if p.Tracer == nil {
		return true
	}
	var isKept bool
	p.Batch(func() {
		tracer := p.Tracer(p.draft.Permanent)
		old, isOldKnown := ownTransport(tracer, p.from)
		next, _ := ownTransport(tracer, p.to)
		isKept = isOldKnown && (old == "" || old == next)
	})
	return isKept
}

// ownTransport returns the value that transport_maps has for exactly this address, or "".
func ownTransport(tracer route.Tracer, address string) (transport string, isKnown bool) {
	for _, table := range dict.Words(tracer.Config.Value(domains.TransportMaps)) {
		answer, err := tracer.Lookup(route.Query{Table: table, Key: address})
		if err != nil {
			return "", false
		}
		if answer.Found {
			return answer.Value, true
		}
	}
	return "", true
}

// copySettings gives the new address the transport, blind copies, access rules and logins of the old one. That one keeps them, because
// Postfix applies most of them before it expands an alias. A block is copied too, or a change of name would be a way around it.
func (p *namePlanner) copySettings() {
	for _, setting := range p.settingsToRename(p.from, p.to) {
		if !p.rewritesToOwnAddress(setting.Entry) {
			p.set(setting.renamed, setting.Item)
			p.reportBlock(setting.Entry)
		}
	}
	if p.HasHiddenTables {
		p.remark("Blind copies, access rules and logins in tables that you may not read are not copied to the new address.")
	}
}

// reportBlock adds a remark if a setting of the old address stops mail.
func (p *namePlanner) reportBlock(setting Entry) {
	value := setting.Current().Value
	if refusingAction.Match(value) || isDeliberateBlock(value) {
		remark := "The table " + setting.Table + " blocks " + p.from + ". A change of name copies that block to " + p.to + "."
		if !slices.Contains(p.report.Remarks, remark) {
			p.remark(remark)
		}
	}
}

// move gives the mailbox, the forwards and the memberships to the new address.
func (p *namePlanner) move() error {
	person := p.person
	for _, entry := range slices.Concat(person.Aliases, person.Colleagues, person.Lists, person.StandsIn, person.Copies) {
		if p.mustStop() {
			break
		}
		// An entry that cannot change still works, through the old address.
		if p.Writable(entry.Table) {
			p.set(entry.Place, p.renamedIn(p.planned(entry.Place)))
		}
	}
	for _, mailbox := range p.entriesFor(p.mailboxTables(), p.from) {
		p.set(api.Place{Table: mailbox.Table, Key: p.to}, mailbox.Item)
		p.set(mailbox.Place, dict.Item{})
	}
	// A full key wins over a bare one, so it is copied last.
	for _, forward := range slices.Backward(p.entriesFor(p.Tables[domains.AliasMaps], p.from)) {
		p.set(api.Place{Table: forward.Table, Key: p.to}, p.renamedIn(forward.Item))
		p.set(forward.Place, dict.PlainItem([]byte(p.to)))
	}
	if err := p.addAlias(p.from, p.to); err != nil {
		return err
	}
	// These tables also rewrite the recipient that the next server gets, so they can follow only a mailbox that moves.
	p.sendUnderNewName(genericMaps()...)
	if p.old.Mailbox != route.MailboxAbsent {
		p.remark("The server that has the mailbox must accept " + p.to + " from now on.")
	}
	return p.keepOwnMail(p.to)
}

// renamedIn returns an alias in which each spelling of the old address is replaced, with its extension kept.
func (p *namePlanner) renamedIn(alias dict.Item) dict.Item {
	rename := func(recipient string) string {
		extension, hasOldUser := strings.CutPrefix(mailaddr.LocalPart(recipient), mailaddr.LocalPart(p.from))
		if !hasOldUser || !p.person.has(recipient) || p.permanentHop(recipient).Address != p.from {
			return recipient
		}
		return mailaddr.LocalPart(p.to) + extension + "@" + mailaddr.Domain(p.to)
	}
	return withValues(alias, rewriteList(alias.Permanent, rename), rewriteList(alias.Temporary, rename))
}
