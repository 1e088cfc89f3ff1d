package people

import (
	"maps"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/domains"
	"postraft/ops/route"
)

// An Outcome says what becomes of the mail for a person who has left.
type Outcome string

// The outcomes.
const (
	Reject  Outcome = "reject"
	Forward Outcome = "forward" // to the successor until a date, after which it is rejected
	Moved   Outcome = "moved"   // it is rejected with the address of the successor
)

// A Departure describes a person who leaves. Its plan takes three steps:
//
//  1. Take the person out of everybody else's entries, so that the successor does not inherit the lists.
//  2. Delete the person's own entries.
//  3. Trace each of the person's addresses, and add what it takes to give it the Outcome.
type Departure struct {
	Address   string    `json:"address"`
	Outcome   Outcome   `json:"outcome"`
	Successor string    `json:"successor"` // may be empty for Reject, unless HandOver has keys
	Until     time.Time `json:"-"`         // only for Forward

	// HandOver has those keys of Person.Transferable that go to the successor permanently.
	HandOver []string `json:"hand_over"`

	// SamePerson has further addresses that are the person's, although the tables do not show it.
	SamePerson []string `json:"same_person"`

	// RevokeTokens has the names of those tokens of the person that end too.
	RevokeTokens []string `json:"revoke_tokens"`
}

// Plan implements Event.
func (e Departure) Plan(d *Directory) (Plan, error) {
	if err := e.parse(); err != nil {
		return Plan{}, err
	}
	person, err := e.findPerson(d)
	if err != nil {
		return Plan{}, err
	}

	p := departurePlanner{planner: d.newPlanner(), Departure: e, person: person}
	p.leaveEntriesOfOthers()
	p.deleteOwnEntries()
	for _, address := range person.addresses {
		// Only the main address must get the Outcome. For the others, a rejection is enough.
		err := p.applyOutcome(address)
		if err != nil && address == person.Address {
			return Plan{}, err
		}
	}
	p.reportRemainders()

	plan := p.finish()
	plan.Logins = append(person.allAddresses(), userOf(person.Address))
	plan.Revoke = e.RevokeTokens
	if len(plan.Edits) == 0 && len(plan.Revoke) == 0 {
		return Plan{}, api.Errorf(api.NotFound, "no table that you may change has anything to remove for %s", e.Address)
	}
	return plan, nil
}

// parse validates the fields, and folds the addresses.
func (e *Departure) parse() error {
	var err error
	e.Address, err = ParseAddress(e.Address)
	if err != nil {
		return err
	}
	e.SamePerson, err = parseAddresses(e.SamePerson)
	if err != nil {
		return err
	}
	if e.Successor != "" {
		e.Successor, err = ParseAddress(e.Successor)
		if err != nil {
			return err
		}
	}

	switch {
	case !slices.Contains([]Outcome{Reject, Forward, Moved}, e.Outcome):
		return api.Errorf(api.BadData, "choose the outcome for the mail: reject, forward or moved")
	case e.needsSuccessor() && e.Successor == "":
		return api.Errorf(api.BadData, "enter the successor or the new address")
	case e.Outcome == Moved && !dict.IsASCII([]byte(e.Successor)):
		return api.Errorf(api.BadData, "SMTP replies are limited to ASCII; enter the new address without accents or special characters")
	case e.Outcome == Forward && e.Until.IsZero(), e.Outcome != Forward && !e.Until.IsZero():
		return api.Errorf(api.BadData, "enter a last day for a forward, and otherwise leave it empty")
	default:
		return nil
	}
}

func (e Departure) needsSuccessor() bool {
	return e.Outcome != Reject || len(e.HandOver) > 0
}

// findPerson returns the person without what they hand over, and checks that the departure suits them.
func (e Departure) findPerson(d *Directory) (Person, error) {
	person := d.Find(e.Address, e.SamePerson...)
	for _, key := range e.HandOver {
		if !slices.Contains(person.Transferable(), key) {
			return Person{}, api.Errorf(api.BadData, "%.100q cannot be handed over: it is no further alias that leads only to this person", key)
		}
	}
	if e.Successor != "" && person.has(e.Successor) {
		return Person{}, api.Errorf(api.BadData, "the successor cannot be %s, because that is an address of the same person", e.Successor)
	}
	if e.Successor != "" && !e.needsSuccessor() && len(person.StandsIn) == 0 {
		return Person{}, api.Errorf(api.BadData, "the successor would get nothing; choose a forward, hand an address over, or clear that field")
	}
	id := person.judge.identity
	id.handedOver = e.HandOver
	return d.find(id), nil
}

type departurePlanner struct {
	*planner
	Departure
	person Person
}

// replacing returns a function for rewriteList that puts another address in the place of the person.
func (p *departurePlanner) replacing(with string) func(string) string {
	return func(recipient string) string {
		if p.person.has(recipient) {
			return with
		}
		return recipient
	}
}

// leaveEntriesOfOthers removes the person from lists, forwards and blind copies. The successor inherits only temporary forwards.
func (p *departurePlanner) leaveEntriesOfOthers() {
	remove := p.replacing("")
	for _, entry := range slices.Concat(p.person.Lists, p.person.Colleagues, p.person.Copies) {
		p.set(entry.Place, withValues(entry.Item, rewriteList(entry.Permanent, remove), rewriteList(entry.Temporary, remove)))
	}
	for _, entry := range p.person.StandsIn {
		heir := p.Successor
		// After Moved, the "successor" is the person's new address, which must not get the mail of former colleagues.
		if p.Outcome == Moved || heir == p.addressOf(entry.Place) {
			heir = ""
		}
		p.set(entry.Place, withValues(entry.Item, entry.Permanent.Value, rewriteList(entry.Temporary, p.replacing(heir))))
	}

	// Without its forward, a colleague's mail must reach the mailbox, and not a catch-all or an older alias that the forward has hidden.
	for _, entry := range p.person.Colleagues {
		address := p.addressOf(entry.Place)
		if item := p.planned(entry.Place); item.Permanent.Value == nil && p.uncoversAlias(address) {
			p.set(entry.Place, item.WithPermanent([]byte(address)))
		}
	}
}

// uncoversAlias reports whether the draft lets an entry that was hidden until now take the mail of a colleague's mailbox.
func (p *departurePlanner) uncoversAlias(address string) bool {
	hop := p.hop(p.draft.Permanent, address)
	if isDomainWide(hop.Key) {
		return true
	}
	leadsElsewhere := hop.Key != "" && !slices.Equal(hop.Next, []string{address})
	return hop.Mailbox == route.MailboxListed && leadsElsewhere && !slices.Equal(hop.Next, p.usualHop(address).Next)
}

// deleteOwnEntries deletes the entries of all the person's addresses, except the aliases that go to the successor.
func (p *departurePlanner) deleteOwnEntries() {
	own := slices.Clone(p.person.Forwards)
	for _, alias := range p.person.Others {
		if slices.Contains(p.HandOver, alias.Key) {
			p.set(alias.Place, withValues(alias.Item, []byte(p.Successor), rewriteList(alias.Temporary, p.replacing(p.Successor))))
		} else {
			own = append(own, alias)
			p.report.Ending = distinct(p.report.Ending, []string{alias.Key})
		}
	}
	own = append(own, p.entriesKeyedByPerson()...)
	for _, entry := range own {
		p.set(entry.Place, dict.Item{})
	}
}

// entriesKeyedByPerson returns the entries whose key is one of the person's addresses, such as a mailbox or a transport.
func (p *departurePlanner) entriesKeyedByPerson() []Entry {
	var own []Entry
	for _, address := range p.person.allAddresses() {
		for _, entry := range p.entriesFor(distinct(p.AllTables(), p.ListTables), address) {
			// A bare key also serves other local domains, in which the same name can be somebody else.
			if p.person.has(p.addressOf(entry.Place)) {
				own = append(own, entry)
			}
		}
	}
	for _, entry := range p.person.Copies {
		if p.person.has(p.addressOf(entry.Place)) {
			own = append(own, entry)
		}
	}
	return own
}

// applyOutcome gives an address its Outcome. If that is impossible, it returns an error, and the address is only rejected.
func (p *departurePlanner) applyOutcome(address string) error {
	if !p.isGranted(address) || p.Classify(domainOf(address)) == domains.Foreign {
		if p.Outcome == Reject {
			return nil
		}
		return api.Errorf(api.Refused, "the address %s is not in one of your domains, so it can only be removed from the lists", address)
	}

	if namesakes := slices.DeleteFunc(p.namesakes(address), p.person.has); len(namesakes) > 0 {
		return p.applyOutcomeBeside(address, namesakes)
	}

	hasMovedReply := false
	if p.Outcome == Moved {
		hasMovedReply = p.addMovedReply(address)
	}

	// The address may still be valid through an entry for its whole domain, or through a table outside postraft. A forward needs the
	// refusal too, for the time after its last day.
	withoutRefusal := maps.Clone(p.draft)
	if !hasMovedReply && (p.arrives(address) || p.arrivesIndirectly(address)) {
		p.refuseWith(address, "5.1.1 User unknown")
	}
	if p.arrives(address) {
		p.add(domains.AliasMaps, address, address) // An alias to itself hides a catch-all.
	}
	if p.arrives(address) {
		p.draft = withoutRefusal // Neither entry has helped. reportRemainders names the address.
	}

	switch {
	case p.Outcome == Moved && !hasMovedReply:
		return api.Errorf(api.Refused, "no table that you may change can answer with a new address; choose a forward instead")
	case p.Outcome == Forward:
		return p.forward(address)
	default:
		return nil
	}
}

// applyOutcomeBeside is applyOutcome for an address with namesakes. It adds no refusal, because that would reject them too.
func (p *departurePlanner) applyOutcomeBeside(address string, namesakes []string) error {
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

// addMovedReply makes Postfix reject an address with the new one in its reply, and reports whether it could.
func (p *departurePlanner) addMovedReply(address string) bool {
	if p.add(domains.RelocatedMaps, address, p.Successor) {
		return true
	}
	return p.refuseWith(address, "5.1.6 User has moved to "+p.Successor)
}

// refuseWith routes an address to error(8), and reports whether it could. Postfix consults no transport table for an alias domain.
func (p *departurePlanner) refuseWith(address, reply string) bool {
	if p.Classify(domainOf(address)) == domains.Alias {
		return false
	}
	return p.add(domains.TransportMaps, address, "error:"+reply)
}

func (p *departurePlanner) forward(address string) error {
	at := api.Place{Table: p.FirstWritable(domains.AliasMaps), Key: address}
	if at.Table == "" {
		return api.Errorf(api.Refused, "a forward needs a table of aliases that you may change, and there is none")
	}
	p.set(at, p.planned(at).PutTemporary([]byte(p.Successor), p.Until))
	return nil
}

// arrives reports whether mail for an address may reach anybody once no forward applies. Blind copies, as for an archive, do not count.
func (p *departurePlanner) arrives(address string) bool {
	if p.Tracer == nil || !p.isGranted(address) {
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
	return slices.ContainsFunc(p.person.indirect, func(indirect string) bool {
		return slices.Contains(p.usualHop(indirect).Next, address) && p.arrives(indirect)
	})
}

// reportRemainders says what the departure cannot end.
func (p *departurePlanner) reportRemainders() {
	person := p.person
	p.report.Remarks = append(p.report.Remarks, person.Remarks...)
	for _, address := range person.Outside {
		p.report.Staying = append(p.report.Staying, api.Place{Key: address})
	}
	for _, entry := range person.Undecided {
		p.report.Undecided = append(p.report.Undecided, entry.Place)
	}
	for _, address := range person.allAddresses() {
		if p.arrives(address) {
			p.report.Accepted = append(p.report.Accepted, address)
		}
	}
	for _, entry := range person.Colleagues {
		p.remark("The address " + entry.Key + " counts as a colleague's. It keeps its lists, and only its forward to this person ends.")
	}
	for _, target := range person.targets() {
		isListed := func(entry Entry) bool { return slices.Contains(allRecipientsOf(p.planned(entry.Place)), target) }
		// A private address at another provider matters only while some list still has it.
		isPrivate := slices.Contains(person.judge.private, target)
		if !isPrivate || slices.ContainsFunc(p.mentioning(p.stemOf(target)), isListed) {
			p.report.Targets = append(p.report.Targets, target)
		}
	}
}
