package stalerule

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/ops/postfix/catalog"
)

// This file derives stale.Unlisted from Postfix's configuration. While raft tables are stale, that rule answers RETRY instead of "not
// found" in virtual_alias_maps if the recipient is unknown. It thus protects mail that smtpd(8) does not validate, such as that from
// sendmail(1). For example:
//
//	virtual_alias_maps   = proxy:raft:aliases
//	virtual_mailbox_maps = proxy:raft:mailboxes
//
// Mail for new@example.com is deferred if neither table has that address. Mail for a mailbox must keep flowing, although it misses in
// the aliases too. The rule tells the two apart by looking into "mailboxes" itself, so it applies only to an address class whose
// recipients are all in raft tables with fixed keys (not patterns).
//
// Terms:
//   - The KnownIn tables of a class are those in which an entry makes an address valid.
//   - Its DependsOn tables are those whose staleness activates the rule.
//
// The errors in this file are not failures. Their text tells the operator what to change so that the rule applies; see Class.Remedy.

// noticeRecipients are the parameters with an address to which Postfix itself sends mail.
var noticeRecipients = []string{
	"always_bcc", "bounce_notice_recipient", "2bounce_notice_recipient", "delay_notice_recipient", "error_notice_recipient",
}

// addClasses adds Postfix's four address classes to the plan, and sets stale.Unlisted if that can protect at least one of them.
func (p *planner) addClasses() {
	local, localErr := p.describeClass("local_recipient_maps")
	aliases, _ := p.describeClass(aliasMaps) // The virtual alias domains have a Decider, and need no remedy here.
	p.plan.Classes = []Class{local, aliases}

	// An obstacle keeps the rule from all remaining classes. Unknown domains are one, because they may take precedence over those of a
	// later class.
	unlisted, knownIn, obstacle := p.newUnlisted()
	if obstacle == nil {
		obstacle = localErr
	}

	// Only the name service knows all local accounts. The local class therefore has no DependsOn, which exempts its domains.
	unlisted.Classes = []stale.RecipientClass{{Domains: patternsOf(local)}}

	for _, parameter := range []string{"virtual_mailbox_maps", "relay_recipient_maps"} {
		class, err := p.describeClass(parameter)
		if obstacle == nil {
			obstacle = err
		}
		ruleClass := stale.RecipientClass{Domains: patternsOf(class)}
		if obstacle != nil {
			class.Remedy = obstacle.Error()
		} else if err := p.protectClass(&ruleClass, parameter, knownIn); err != nil {
			class.Remedy = err.Error()
		}
		p.plan.Classes = append(p.plan.Classes, class)
		unlisted.Classes = append(unlisted.Classes, ruleClass)
	}

	isProtected := func(class stale.RecipientClass) bool { return len(class.DependsOn) > 0 }
	if slices.ContainsFunc(unlisted.Classes, isProtected) {
		p.plan.Rule.Unlisted = &unlisted
	}
}

// describeClass returns the address class whose recipients a parameter lists, such as that of relay_domains for relay_recipient_maps.
// If some of its domains cannot be determined, it returns the class as far as it is known, together with an error.
func (p *planner) describeClass(recipients string) (Class, error) {
	class := Class{Domains: catalog.Named(recipients).Class, Recipients: recipients}
	class.RaftTables = p.RaftTablesOf(class.Domains)
	elements, err := p.readParameter(class.Domains)
	if err != nil {
		return class, errors.New("give all rewrite services in master.cf the same " + class.Domains)
	}
	hasParentStyle := p.hasParentStyle(class.Domains)
	for _, element := range elements {
		if class.Domains == "relay_domains" && !element.isPattern { // No other class, and no pattern table, is searched for parents.
			element.Subdomains = hasParentStyle
			element.DotSubdomains = !hasParentStyle
		}
		class.Lists = append(class.Lists, DomainSource{DomainPattern: element.DomainPattern, Table: element.table, IsUnknown: element.err != nil})
		if element.err != nil {
			err = fmt.Errorf("use only domains, readable files and raft tables in %s", class.Domains)
		}
	}
	return class, err
}

func patternsOf(class Class) stale.DomainList {
	var patterns stale.DomainList
	for _, list := range class.Lists {
		patterns = append(patterns, list.DomainPattern)
	}
	return patterns
}

// newUnlisted returns the rule without its classes. knownIn has the raft tables in which an entry makes an address of any class valid.
func (p *planner) newUnlisted() (unlisted stale.Unlisted, knownIn []string, err error) {
	unlisted.Origin = p.origin()
	if p.servicesDifferInDelimiter() {
		return unlisted, nil, errors.New("give all services in master.cf the same recipient_delimiter")
	}
	aliases := p.newSearch(p.Config.Master(), aliasMaps)
	if err := p.checkServices(aliases); err != nil {
		return unlisted, nil, fmt.Errorf("remove this obstacle: %w", err)
	}
	aliasTables, err := p.fixedRaftTables(aliasMaps)
	if err != nil {
		return unlisted, nil, err
	}
	rewritingTables, err := p.recipientRewritingTables()
	if err != nil {
		return unlisted, nil, err
	}

	// Postfix also looks up the addresses to which it redirects or copies valid mail. RETRY for those would defer that mail.
	unlisted.TargetTables = union(rewritingTables, union(aliasTables, p.RaftTablesOf("alias_maps")))
	for _, parameter := range noticeRecipients {
		unlisted.TargetAddresses = union(unlisted.TargetAddresses, p.wordsInAnyService(parameter))
	}

	// RETRY comes from the first alias table that postraft serves, and whose other uses tolerate it.
	for _, candidate := range aliases.tables {
		loginTables, isSafe := p.toleratesUnlisted(candidate.name)
		if candidate.isServed && isSafe {
			unlisted.Table = dict.TrimProxy(candidate.name)
			return unlisted, union(aliasTables, loginTables), nil
		}
	}
	return unlisted, nil, errors.New("append an empty raft table that has no other use to " + aliasMaps)
}

// recipientRewritingTables returns the raft tables whose values are single recipients, such as those of canonical_maps.
func (p *planner) recipientRewritingTables() ([]string, error) {
	hasAddressValues := func(entry catalog.Entry) bool { return entry.Values == catalog.OneAddress }
	var all []string
	for _, parameter := range catalog.Parameters(hasAddressValues) {
		if parameter == "sender_canonical_maps" {
			continue // Its values are senders.
		}
		tables, err := p.fixedRaftTables(parameter)
		if err != nil {
			return nil, err
		}
		all = union(all, tables)
	}
	return all, nil
}

// origin returns myorigin, which may name a file.
func (p *planner) origin() string {
	origin := p.Config.Master().Rewrite().Value("myorigin")
	if strings.HasPrefix(origin, "/") {
		text, _ := p.readFile(origin) // Postfix does not start without that file.
		origin, _, _ = strings.Cut(string(text), "\n")
	}
	return string(dict.AppendFoldAs(nil, []byte(strings.TrimSpace(origin)), p.plan.Rule.NoUTF8))
}

// toleratesUnlisted reports whether all uses of a table tolerate RETRY for an unknown address. If the table also authorizes senders, as
// in smtpd_sender_login_maps, knownIn has all raft tables of that parameter: an address in one of them must not count as unknown.
func (p *planner) toleratesUnlisted(table string) (knownIn []string, isSafe bool) {
	for _, use := range p.uses {
		miss := catalog.Of(use).Miss
		if use.Table != table || hasNoAddressKeys(use) || miss == catalog.RejectsRecipient {
			continue
		}
		if miss != catalog.RejectsLogin {
			return nil, false
		}
		searches, isSafe := p.loginSearches(use)
		if !isSafe {
			return nil, false
		}
		if len(searches) > 0 {
			logins, err := p.fixedRaftTables(use.Parameter)
			if err != nil {
				return nil, false
			}
			knownIn = union(knownIn, logins)
		}
	}
	return knownIn, true
}

// protectClass sets KnownIn and DependsOn of the class whose recipients a parameter lists, and deletes the gaps that this closes.
// knownIn is from newUnlisted. After an error, the class and the plan are unchanged.
func (p *planner) protectClass(class *stale.RecipientClass, parameter string, knownIn []string) error {
	if len(class.Domains) == 0 {
		return nil
	}
	recipients, err := p.fixedRaftTables(parameter)
	if err != nil {
		return err
	}
	if p.Config.Value(parameter) == "" {
		return fmt.Errorf("list the valid recipients in %s", parameter)
	}

	// An address with a transport of its own can be delivered, even if smtpd(8) would not accept it.
	transports := slices.DeleteFunc(p.RaftTablesOf("transport_maps"), func(table string) bool { return slices.Contains(p.PatternTables, table) })
	class.KnownIn = union(knownIn, union(recipients, transports))
	for _, rewriting := range []string{aliasMaps, "canonical_maps", "recipient_canonical_maps"} {
		class.DependsOn = union(class.DependsOn, p.RaftTablesOf(rewriting))
	}

	// Unvalidated mail for a new mailbox is usually delivered, although the table of mailboxes lacks it. So that table counts only where
	// smtpd(8) has no Decider for it, or refuses the recipient before it asks the Decider.
	isOwnGap := func(gap Gap) bool { return gap.Parameter == parameter }
	if slices.ContainsFunc(p.plan.Gaps, isOwnGap) || p.hasErrorTransport(parameter) {
		class.DependsOn = union(class.DependsOn, recipients)
	}
	if p.hasErrorTransport(parameter) {
		class.DependsOn = union(class.DependsOn, transports)
	}
	if p.servicesAgreeOn(parameter) {
		p.plan.Gaps = slices.DeleteFunc(p.plan.Gaps, isOwnGap)
	}
	return nil
}

// servicesAgreeOn reports whether all services that validate the recipients of a class accept the same ones. Otherwise the rule lets an
// address pass because one service knows it, and another service may then reject it.
func (p *planner) servicesAgreeOn(recipients string) bool {
	var tables [][]string
	for _, s := range p.searches {
		if s.parameter == recipients && !s.acceptsEverybody() {
			tables = append(tables, s.dependsOn)
		}
	}
	return len(slices.CompactFunc(tables, slices.Equal)) <= 1
}

// hasErrorTransport reports whether error(8) is the default transport of the class whose recipients a parameter lists.
func (p *planner) hasErrorTransport(recipients string) bool {
	parameter := "relay_transport"
	if recipients == "virtual_mailbox_maps" {
		parameter = "virtual_transport"
	}
	transport, _, _ := strings.Cut(p.Config.Master().Rewrite().Value(parameter), ":")
	return transport == "error"
}

// fixedRaftTables returns the tables of a parameter in all services that search it on behalf of a recipient. It fails unless they are all
// raft tables with fixed keys.
func (p *planner) fixedRaftTables(parameter string) ([]string, error) {
	var raftTables []string
	for _, word := range p.wordsInAnyService(parameter) {
		for _, table := range unionMembers(word) {
			raftTable := p.RaftTable(table)
			if raftTable == "" || p.isPattern(table) {
				return nil, fmt.Errorf("replace %s in %s with a raft table of the type hash", describe(table), parameter)
			}
			raftTables = append(raftTables, raftTable)
		}
	}
	return union(raftTables, nil), nil
}

// wordsInAnyService returns the words of a parameter in main.cf, and in the services that receive mail.
func (p *planner) wordsInAnyService(parameter string) []string {
	words := dict.Words(p.Config.Value(parameter))
	for _, service := range slices.Concat(p.services("smtpd"), p.services("cleanup")) {
		words = append(words, dict.Words(service.Value(parameter))...)
	}
	return words
}
