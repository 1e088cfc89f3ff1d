package people

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
)

// This file reports what a departure leaves for somebody to decide or to do elsewhere. It only reads the finished draft.

func (p *departurePlanner) reportRemainders() {
	p.report.Remarks = append(p.report.Remarks, p.person.Remarks...)
	p.reportEntries()
	p.reportAddresses()
	p.reportTargets()
	p.reportSenderLogins()
	p.reportUnlistedNamesakes(p.person.Address)
}

// reportEntries names the aliases that stay, because they are outside postraft or may be somebody else's.
func (p *departurePlanner) reportEntries() {
	for _, address := range p.person.Outside {
		p.report.Staying = append(p.report.Staying, api.Place{Key: address})
	}
	for _, entry := range p.person.Undecided {
		p.report.Undecided = append(p.report.Undecided, entry.Place)
	}
	for _, entry := range p.person.Colleagues {
		if isRoot(entry.Key) {
			continue
		}
		p.remark("The address " + entry.Key + " counts as a colleague's. It keeps its lists, and only its forward to this person ends.")
	}
}

// reportAddresses names the addresses that should end but do not, and those that end but should not.
func (p *departurePlanner) reportAddresses() {
	for _, address := range p.person.allAddresses() {
		if p.arrives(address) {
			p.report.Accepted = append(p.report.Accepted, address)
		} else if isRequiredAddress(address) {
			p.remark("Nobody is left to get the mail for " + address + ", which every domain must accept. Give it another recipient.")
		}
	}
}

// reportTargets names the addresses to which the person has forwarded mail. One of them may be the person's real mailbox.
func (p *departurePlanner) reportTargets() {
	for _, target := range p.person.targets() {
		isListed := func(entry *Entry) bool { return slices.Contains(allRecipientsOf(p.planned(entry.Place)), target) }
		// A private address at another provider matters only while some list still has it.
		isPrivate := slices.Contains(p.person.owners.private, target)
		if !isPrivate || slices.ContainsFunc(p.mentioning(p.stemOf(target)), isListed) {
			p.report.Targets = append(p.report.Targets, target)
		}
	}
}

// reportSenderLogins names the person's entries in smtpd_sender_login_maps. They stay for two reasons: only the login service knows whose a
// login is, and under reject_known_sender_login_mismatch anybody may send from an address that has no entry.
func (p *departurePlanner) reportSenderLogins() {
	for _, table := range p.tablesUsedAs("smtpd_sender_login_maps") {
		if senders := p.remainingSenders(table); len(senders) > 0 {
			p.remark("The table " + table + " may still let this person send as " + strings.Join(senders, ", ") +
				". Close their login, or remove it from these entries.")
		}
	}
}

// remainingSenders returns the keys in a table of sender logins that are the person's addresses, or that name one of the person's logins.
func (p *departurePlanner) remainingSenders(table string) []string {
	loginsFor := func(sender string) []string {
		item := p.planned(api.Place{Table: table, Key: sender})
		return dict.Words(strings.ToLower(string(item.Permanent.Value) + " " + string(item.Temporary.Value)))
	}
	var senders []string
	for _, name := range p.likelyLogins() {
		if len(loginsFor(name)) > 0 {
			senders = append(senders, name)
		}
	}
	// The entry for the main address reveals a login that looks like no address, such as u4711.
	logins := distinct(p.likelyLogins(), loginsFor(p.person.Address))
	isOwn := setOf(logins)
	for sender := range p.containingAny(table, logins) {
		if slices.ContainsFunc(loginsFor(string(sender)), func(login string) bool { return isOwn[login] }) {
			senders = append(senders, string(sender))
		}
	}
	return distinct(senders)
}
