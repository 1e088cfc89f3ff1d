package people

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/route"
)

// An Arrival describes a new person. It only adds: an address that is in use is refused, so that a namesake keeps their mail.
type Arrival struct {
	Address string `json:"address"`

	// DeliverTo is where the mail goes if Address is not itself a mailbox, as in an alias domain.
	DeliverTo string `json:"deliver_to"`

	// Mailbox is the value in the table of recipients. The default is "DOMAIN/USER/" for a virtual mailbox, and otherwise "OK".
	Mailbox string `json:"mailbox"`

	Aliases []string `json:"aliases"` // further addresses
	Lists   []string `json:"lists"`   // existing aliases that get the person as a member
	Login   string   `json:"login"`   // the SASL login that may send with these addresses; may be empty
	Note    string   `json:"note"`    // for the entries of Address, such as the full name
}

// Plan implements Event.
func (e Arrival) Plan(d *Directory) (Plan, error) {
	if err := e.parse(); err != nil {
		return Plan{}, err
	}
	p := arrivalPlanner{planner: d.newPlanner(), Arrival: e}
	for _, step := range []func() error{p.addAddress, p.addAliases, p.joinLists, p.addLogin} {
		if err := step(); err != nil {
			return Plan{}, err
		}
	}
	for _, address := range append([]string{e.Address}, e.Aliases...) {
		p.spareNamesakes(p.namesakes(address))
	}
	if err := p.requireDeliverable(e.Address); err != nil {
		return Plan{}, err
	}
	for at, item := range p.draft {
		if at.Key == e.Address && item.Current().Value != nil && e.Note != "" {
			p.draft[at] = item.WithNote(dict.CleanNote(e.Note))
		}
	}
	plan := p.finish()
	if len(plan.Edits) == 0 {
		return Plan{}, api.Errorf(api.Exists, "the relays already accept %s, and there is nothing to add", e.Address)
	}
	plan.Intent = Intent{JoinedLists: e.Lists}
	return plan, nil
}

func (e *Arrival) parse() error {
	var err error
	e.Address, err = ParseAddress(e.Address)
	if err != nil {
		return err
	}
	e.Aliases, err = parseAddresses(e.Aliases)
	if err != nil {
		return err
	}
	e.Lists, err = parseAddresses(e.Lists)
	if err != nil {
		return err
	}
	switch {
	case e.Login != "" && len(dict.Words(e.Login)) != 1:
		return api.Errorf(api.BadData, "enter one login name, without blanks or commas")
	case e.DeliverTo == "":
		return nil
	case e.Mailbox != "":
		return api.Errorf(api.BadData, "enter either a mailbox or an address to deliver to, not both")
	}
	e.DeliverTo, err = ParseAddress(e.DeliverTo)
	return err
}

type arrivalPlanner struct {
	*planner
	Arrival
}

// addAddress makes the person's main address a recipient.
func (p arrivalPlanner) addAddress() error {
	hop, err := p.claim(p.Address)
	if err != nil {
		return err
	}
	isOwnMailbox := p.DeliverTo == "" || p.DeliverTo == p.Address
	isListedHere := slices.ContainsFunc(p.entriesFor(p.mailboxTables(), p.Address), func(entry Entry) bool { return p.Writable(entry.Table) })
	wasClosed := len(p.draft) > 0 // So far, only claim can have changed anything.
	switch {
	case isUnforwardedMailbox(hop) && isOwnMailbox && (!isListedHere || wasClosed):
		// A directory, a mail panel or an account usually has the new mailbox first.
		p.remark("The mailbox " + p.Address + " already exists. Make sure that it is this person's.")
		return p.keepOwnMail(p.Address)
	case p.isInUse(p.draft.Current, hop):
		return p.errInUse(p.Address)
	case !isOwnMailbox:
		return p.addAlias(p.Address, p.DeliverTo)
	case !p.listMailbox() && hop.Mailbox == route.MailboxAbsent:
		return api.Errorf(api.Refused, "no table that you may change can list the mailbox %s; create it first, or enter an address to deliver to",
			p.Address)
	default:
		return p.keepOwnMail(p.Address)
	}
}

// listMailbox adds the address to a table of recipients of its class, and reports whether the caller may change one.
func (p arrivalPlanner) listMailbox() bool {
	class := p.Classify(mailaddr.Domain(p.Address))
	value := "OK"
	if class == domains.Mailbox {
		// An escaped slash cannot lead into somebody else's directory.
		value = mailaddr.Domain(p.Address) + "/" + strings.NewReplacer("%", "%25", "/", "%2f").Replace(mailaddr.LocalPart(p.Address)) + "/"
	}
	for _, table := range p.Tables[class.RecipientMaps()] {
		if p.Writable(table) && slices.Contains(p.mailboxTables(), table) {
			p.set(api.Place{Table: table, Key: p.Address}, dict.PlainItem([]byte(cmp.Or(p.Mailbox, value))))
			return true
		}
	}
	return false
}

func (p arrivalPlanner) addAliases() error {
	for _, alias := range p.Aliases {
		hop, err := p.claim(alias)
		if err != nil {
			return err
		}
		if alias == p.Address || p.isInUse(p.draft.Current, hop) {
			return p.errInUse(alias)
		}
		if err := p.addAlias(alias, p.Address); err != nil {
			return err
		}
	}
	return nil
}

func (p arrivalPlanner) joinLists() error {
	for _, list := range p.Lists {
		if err := p.join(list, p.Address); err != nil {
			return err
		}
	}
	return nil
}

// LoginTable returns the table of smtpd_sender_login_maps in which an Arrival enters its Login, or "".
func (d *Directory) LoginTable() string {
	for _, table := range d.tablesUsedAs("smtpd_sender_login_maps") {
		if d.Writable(table) && !slices.Contains(distinct(d.AllTables(), d.ListTables), table) {
			return table
		}
	}
	return ""
}

func (p arrivalPlanner) addLogin() error {
	if p.Login == "" {
		return nil
	}
	table := p.LoginTable()
	if table == "" {
		return api.Errorf(api.Refused, "a login needs a table of senders and their logins that you may change, and there is none")
	}
	for _, address := range append([]string{p.Address}, p.Aliases...) {
		// A mailbox that already exists may have logins, which keep their right.
		at := api.Place{Table: table, Key: address}
		entry := p.planned(at)
		logins := dict.Words(string(entry.Permanent.Value))
		if !slices.Contains(logins, p.Login) {
			logins = append(logins, p.Login)
			p.set(at, entry.WithPermanent([]byte(strings.Join(logins, ", "))))
		}
	}
	return nil
}
