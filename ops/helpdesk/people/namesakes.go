package people

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// A namesake is a colleague whose address looks like somebody else's with an extension. With "recipient_delimiter = -", carol-ann@ is
// a namesake of carol@. Postfix applies Carol's entry to Carol-Ann in every table that has no entry for carol-ann@ itself, so a forward or
// a refusal for Carol would take Carol-Ann's mail too. This file finds namesakes, and keeps their mail where it is.

// nameDelimiters returns the delimiters that can be part of a name. Nobody's name has a plus sign, so a mailbox such as carol+news@ is one
// of Carol's folders.
func (d *Directory) nameDelimiters() string {
	return strings.ReplaceAll(d.Delimiters, "+", "")
}

// namesakes returns the sorted namesakes of an address, as far as their mailboxes can be listed.
func (d *Directory) namesakes(address string) []string {
	if !isUserAddress(address) {
		return nil
	}
	var found []string
	for _, delimiter := range d.nameDelimiters() {
		for _, mailbox := range d.mailboxesWithPrefix(mailaddr.LocalPart(address) + string(delimiter)) {
			if d.withoutExtension(mailbox) == address {
				found = append(found, mailbox)
			}
		}
	}
	return distinct(found)
}

func (d *Directory) mailboxesWithPrefix(prefix string) []string {
	var addresses []string
	for _, table := range d.mailboxTables() {
		for key := range d.WithPrefix(table, prefix) {
			addresses = append(addresses, d.addressOf(api.Place{Table: table, Key: string(key)}))
		}
	}
	outside := d.outsideMailboxes().Keys
	first, _ := slices.BinarySearch(outside, prefix)
	for _, key := range outside[first:] {
		if !strings.HasPrefix(key, prefix) {
			break
		}
		addresses = append(addresses, d.addressOf(api.Place{Key: key}))
	}
	return addresses
}

func (d *Directory) outsideMailboxes() Listing {
	if d.OutsideMailboxes == nil {
		return Listing{}
	}
	if d.mailboxes == nil {
		d.mailboxes = new(d.OutsideMailboxes())
		d.mailboxes.Keys = distinct(d.mailboxes.Keys)
	}
	return *d.mailboxes
}

// reportUnlistedNamesakes adds a remark if an address may have namesakes that cannot be found.
func (p *planner) reportUnlistedNamesakes(address string) {
	delimiters := p.nameDelimiters()
	if delimiters == "" || p.withoutExtension(address) != address || !p.outsideMailboxes().IsPartial {
		return
	}
	example := mailaddr.LocalPart(address) + delimiters[:1] + "ann@" + mailaddr.Domain(address)
	p.remark("Not all mailboxes can be listed here. If a colleague has an address like " + example +
		", Postfix applies the entries of " + address + " to it too, unless it has entries of its own.")
}

// spareNamesakes gives an alias of their own to those namesakes whose mail the draft would send elsewhere.
func (p *planner) spareNamesakes(namesakes []string) {
	for _, namesake := range namesakes {
		if recipients := p.protectiveAlias(namesake); recipients != "" {
			p.setInFirstTable(domains.AliasMaps, namesake, recipients)
		}
	}
}

// protectiveAlias returns the value of the alias that keeps a namesake's mail where it is, or "" if the draft does not divert that mail.
func (p *planner) protectiveAlias(namesake string) string {
	// The namesake's own holiday forward is no protection, because it may expire first.
	worstCase := func(table, key string, stored dict.Item) []byte {
		if key == namesake {
			return p.draft.Permanent(table, key, stored)
		}
		return p.draft.Current(table, key, stored)
	}
	before := p.permanentHop(namesake)
	after := p.hop(worstCase, namesake)
	switch {
	case !usesFallbackAlias(namesake, after), slices.Equal(before.Next, after.Next):
		return ""
	case isDomainWide(before.Key), before.Key == mailaddr.LocalPart(namesake):
		return strings.Join(before.Next, ", ")
	default:
		return namesake
	}
}

// PlanForward completes the edit for a temporary alias by those that protect the namesakes of its address. The forward is the first edit of
// the plan, and its doubts say who may remain unprotected.
func (d *Directory) PlanForward(forward tables.Edit) Plan {
	p := d.newPlanner()
	at := api.Place{Table: forward.Table, Key: string(forward.Key)}
	address := d.addressOf(at)
	if slices.Contains(d.Tables[domains.AliasMaps], forward.Table) {
		p.draft[at] = p.planned(at).PutTemporary(forward.Value, forward.Expires)
		for _, namesake := range d.namesakes(address) {
			p.spareFromForward(namesake, forward)
		}
		p.reportUnlistedNamesakes(address)
		p.reportLongerForward(address, forward)
		delete(p.draft, at) // The caller's edit also has the note.
	}
	plan := p.finish()
	plan.Edits = slices.Insert(plan.Edits, 0, forward)
	plan.Intent = Intent{Person: address, Diverted: []string{address}, Added: []api.Place{at}}
	plan.Doubts, plan.Remarks = plan.Remarks, nil
	return plan
}

// spareFromForward protects one namesake. It prefers a permanent alias, which still holds if somebody extends the forward.
func (p *planner) spareFromForward(namesake string, forward tables.Edit) {
	recipients := p.protectiveAlias(namesake)
	if recipients == "" || p.setInFirstTable(domains.AliasMaps, namesake, recipients) {
		return
	}
	// The table is synchronized from a source, so it takes only temporary values.
	at := api.Place{Table: forward.Table, Key: namesake}
	item := p.planned(at)
	if !item.IsTemporary() || string(item.Temporary.Value) == recipients {
		p.draft[at] = item.PutTemporary([]byte(recipients), forward.Expires)
	} else if item.Expires.Before(forward.Expires) {
		p.remark("The mail for " + namesake + " follows this forward once its own has expired.")
	}
}

// reportLongerForward adds a remark if an address is the namesake of somebody whose forward lasts longer. The new forward replaces the
// temporary alias that has protected the address so far.
func (p *planner) reportLongerForward(address string, forward tables.Edit) {
	shortName := p.withoutExtension(address)
	other := p.planned(api.Place{Table: forward.Table, Key: shortName})
	if !other.Expires.After(forward.Expires) || !slices.Contains(p.namesakes(shortName), address) {
		return
	}
	if p.protectiveAlias(address) != "" {
		p.remark("Once this forward has expired, the mail for " + address + " follows the forward of " + shortName + ".")
	}
}

// usesFallbackAlias reports whether the hop of an address follows the alias of its whole domain, or that of a shorter name.
func usesFallbackAlias(address string, hop route.Hop) bool {
	return hop.Key != "" && mailaddr.LocalPart(hop.Key) != mailaddr.LocalPart(address)
}
