package people

import (
	"slices"
	"strconv"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
)

// A DomainAlias makes a hosted domain an alias of another, so that mail for ann@old.example goes to ann@example.com.
//
// The entry "@old.example @example.com" does that, but it is not enough. It would also lead a mailbox of old.example to an address that
// does not exist, and would let strangers write to board@old.example although a rule protects board@example.com.
type DomainAlias struct {
	Domain string // in lower case
	Target string
}

// Plan implements Event.
func (e DomainAlias) Plan(d *Directory) (Plan, error) {
	// A domain such as bücher.example also has the spelling xn--bcher-kva.example. Each needs its own entries, and the first serves for checks.
	spellings := domains.Spellings(e.Domain)
	mainSpelling := spellings[0]
	target := domains.Spellings(e.Target)[0]
	if slices.Contains(spellings, target) {
		return Plan{}, api.Errorf(api.BadData, "enter another domain than %s itself", e.Domain)
	}
	for _, domain := range []string{mainSpelling, target} {
		if !d.isGranted("@" + domain) {
			return Plan{}, api.Errorf(api.Denied, "the domain %s is not one of your domains", domain)
		}
		if d.Classify(domain) == domains.Foreign {
			return Plan{}, api.Errorf(api.BadData, "the relays take no mail for %s; check its spelling, or add the domain first", domain)
		}
	}
	if slices.Contains(d.allAliasDomainForms("@"+mainSpelling), "@"+target) {
		return Plan{}, api.Errorf(api.BadData, "the domain %s is itself an alias of %s, so their mail would go round in circles", target, e.Domain)
	}

	p := d.newPlanner()
	var added []api.Place
	for _, domain := range spellings {
		if err := p.addAlias("@"+domain, "@"+target); err != nil {
			return Plan{}, err
		}
		added = append(added, api.Place{Table: p.FirstWritable(domains.AliasMaps), Key: "@" + domain})
		p.keepMailboxesWithoutTwin(domain, target)
		p.copyRecipientRules(target, domain)
	}
	p.reportOwnAliases(mainSpelling)
	p.reportSideEffects(e.Domain, target)
	plan := p.finish()
	if len(plan.Edits) == 0 {
		return Plan{}, api.Errorf(api.Exists, "the domain %s already is an alias of %s", e.Domain, target)
	}
	plan.Intent = Intent{Added: added}
	return plan, nil
}

// entriesIn returns the entries that some tables have for single addresses of a domain.
func (d *Directory) entriesIn(tables []string, domain string) []Entry {
	var entries []Entry
	for _, table := range tables {
		for key, item := range d.Containing(table, "@"+domain) {
			if address := string(key); isUserAddress(address) && strings.HasSuffix(address, "@"+domain) {
				entries = append(entries, Entry{Table: table, Key: address, Item: item})
			}
		}
	}
	return entries
}

// keepMailboxesWithoutTwin protects the mailboxes of a domain from the entry for the whole domain. The twin of ann@old.example is
// ann@example.com. If that does not exist, her mail would bounce, so she gets an alias to herself, which takes precedence.
func (p *planner) keepMailboxesWithoutTwin(domain, target string) {
	mailboxes := p.entriesIn(p.mailboxTables(), domain)
	var unchanged Draft // the tables as they are stored
	var kept []string
	p.Batch(func() {
		kept = nil // Batch repeats this function until all lookups have real answers. Only the last call counts.
		for _, mailbox := range mailboxes {
			hasAlias := p.permanentHop(mailbox.Key).HasOwnAlias()
			twin := p.permanentHop(mailaddr.LocalPart(mailbox.Key) + "@" + target)
			if !hasAlias && !p.isInUse(unchanged.Permanent, twin) {
				kept = append(kept, mailbox.Key)
			}
		}
	})
	for _, mailbox := range kept {
		p.setInFirstTable(domains.AliasMaps, mailbox, mailbox)
	}
	if len(kept) > 0 {
		p.remark("Mailboxes whose name does not exist in " + target + " keep their mail, such as " + kept[0] + ".")
	}
}

// copyRecipientRules gives the access rules for the addresses of one domain to the same names in another, unless those exist already.
func (p *planner) copyRecipientRules(from, to string) {
	for _, rule := range p.entriesIn(p.tablesWhere(isRecipientAccess), from) {
		twin := api.Place{Table: rule.Table, Key: mailaddr.LocalPart(rule.Key) + "@" + to}
		if p.planned(twin).Current().Value == nil && len(p.entriesOf(p.addressTables(), twin.Key)) == 0 {
			p.set(twin, rule.Item)
		}
	}
}

// reportOwnAliases adds a remark if a domain has aliases, which take precedence over the entry for the whole domain.
func (p *planner) reportOwnAliases(domain string) {
	if aliases := p.entriesIn(p.ListTables, domain); len(aliases) > 0 {
		p.remark("The aliases of " + domain + " keep their recipients, such as " + aliases[0].Key + " (" + strconv.Itoa(len(aliases)) + " in all).")
	}
}

// reportSideEffects adds remarks on what Postfix does before it expands an alias, and so only for the address that the client has sent.
func (p *planner) reportSideEffects(domain, target string) {
	p.remark("The relays will accept mail for every name in " + domain + ", also for unknown names and people who have left. " +
		"Such mail is then returned to its sender, who may be forged, instead of being refused at once.")
	p.remark("Blind copies for addresses in " + target + ", as for an archive, are not made of mail that is sent to " + domain + ".")
}
