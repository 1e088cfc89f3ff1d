package people

import (
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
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

// A Departure describes a person who leaves.
//
// Deleting the mailbox is not enough. Its lists would bounce, a catch-all would keep the address valid, and a forward would give the
// successor every list that the person was on. The invariant is that the person gets no more mail, and that nobody else loses any. What
// stands in the way of that is reported. The plan takes four steps:
//
//  1. Decide which aliases pass to the successor (handover.go).
//  2. Remove the person from everybody else's entries, and delete the person's own (removal.go).
//  3. Trace each of the person's addresses, and add the entries that give it the Outcome (closing.go).
//  4. Report what remains to be done (remainders.go).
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

// A departurePlanner carries one Departure through its steps.
type departurePlanner struct {
	*planner
	Departure
	person Person // without the addresses that pass to the successor

	// indirectTo has the person's indirect addresses, such as carol@old.example, by the address to which they lead.
	indirectTo map[string][]string
}

// Plan implements Event.
func (e Departure) Plan(d *Directory) (Plan, error) {
	if err := e.parseAddresses(); err != nil {
		return Plan{}, err
	}
	if err := e.checkOutcome(); err != nil {
		return Plan{}, err
	}

	entered := e.Address
	e.Address = d.behindAliasDomains(entered)
	// A second departure corrects the first for all addresses.
	e.SamePerson = distinct(e.SamePerson, d.otherForwardedAddresses(e.Address))
	p := departurePlanner{planner: d.newPlanner(), Departure: e, person: d.Find(e.Address, e.SamePerson...)}
	// A token can outlive all entries of its owner. Its name is checked later, so the address is then no typing error.
	if d.isUnknown(p.person) && len(e.RevokeTokens) == 0 {
		return Plan{}, errUnknownAddress(entered)
	}
	if err := p.decideHandOver(); err != nil {
		return Plan{}, err
	}
	p.removePerson()
	if err := p.closeAddresses(); err != nil {
		return Plan{}, err
	}
	p.reportRemainders()

	plan := p.finish()
	plan.Intent = Intent{
		Person:   entered,
		Diverted: append(p.person.allAddresses(), entered),
		Leaving:  p.person.owners.roots,
		Named:    slices.Concat(p.person.owners.roots, p.HandOver),
	}
	plan.Logins = p.likelyLogins()
	plan.Revoke = e.RevokeTokens
	if len(plan.Edits) == 0 && len(plan.Revoke) == 0 {
		return Plan{}, api.Errorf(api.NotFound, "no table that you may change has anything to remove for %s", e.Address)
	}
	return plan, nil
}

// behindAliasDomains returns bob@example.com for bob@old.example, if that exists only through "@old.example @example.com". Such an address
// ends with the one that it stands for, and needs no entry of its own.
func (d *Directory) behindAliasDomains(address string) string {
	for range maxAliasChain {
		hop := d.permanentHop(address)
		if !hop.KeepsUser || hop.HasOwnAlias() || hop.Mailbox == route.MailboxListed || hop.Address != address || len(hop.Next) != 1 {
			break
		}
		if !d.isGranted(hop.Next[0]) || !d.isHosted(mailaddr.Domain(hop.Next[0])) {
			break
		}
		address = hop.Next[0]
	}
	return address
}

// likelyLogins returns the names under which the person may log in: any of their addresses, or the bare user name.
func (p *departurePlanner) likelyLogins() []string {
	return append(p.person.allAddresses(), mailaddr.LocalPart(p.person.Address))
}

func (e *Departure) parseAddresses() error {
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
	}
	return err
}

// checkOutcome returns an error unless the successor and the date suit the outcome.
func (e Departure) checkOutcome() error {
	switch {
	case !slices.Contains([]Outcome{Reject, Forward, Moved}, e.Outcome):
		return api.Errorf(api.BadData, "choose the outcome for the mail: reject, forward or moved")
	case e.needsSuccessor() && e.Successor == "":
		return api.Errorf(api.BadData, "enter the successor or the new address")
	case e.Outcome == Moved && !dict.IsASCII([]byte(e.Successor)):
		return api.Errorf(api.BadData, "SMTP replies are limited to ASCII; enter the new address without accents or special characters")
	case e.Outcome == Forward && e.Until.IsZero():
		return api.Errorf(api.BadData, "you chose to forward the mail; enter the last day of the forward")
	case e.Outcome != Forward && !e.Until.IsZero():
		return api.Errorf(api.BadData, "you entered a last day, but did not choose to forward the mail; choose the forward, or clear the date")
	default:
		return nil
	}
}

func (e Departure) needsSuccessor() bool {
	return e.Outcome != Reject || len(e.HandOver) > 0
}
