package stalerule

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/ops/internal/postfix/catalog"
)

// This file derives stale.Unlisted, which defers an unknown recipient already in virtual_alias_maps. That miss does not end Postfix's
// search, so the rule must foresee the rest of it. It therefore applies only where all tables that could still know the recipient are raft
// tables with fixed keys. The errors of this file say how to get there.

// noticeRecipients are the parameters with an address to which Postfix itself sends mail.
var noticeRecipients = []string{
	"always_bcc", "bounce_notice_recipient", "2bounce_notice_recipient", "delay_notice_recipient", "error_notice_recipient",
}

// addClasses describes the address classes, and adds those to stale.Unlisted whose recipients the rule can judge.
func (p *planner) addClasses() {
	local, localErr := p.describeClass("local_recipient_maps")
	aliases, _ := p.describeClass(aliasMaps)
	p.plan.Classes = []Class{local, aliases}

	// Only the name service knows all local accounts, so local domains are exempt. The virtual alias domains have a Decider.
	unlisted, aliasTables, obstacle := p.newUnlisted()
	if obstacle == nil {
		obstacle = localErr
	}
	unlisted.Classes = []stale.RecipientClass{{Domains: patternsOf(local)}}

	for _, parameter := range []string{"virtual_mailbox_maps", "relay_recipient_maps"} {
		class, err := p.describeClass(parameter)
		if obstacle == nil {
			obstacle = err // Unknown domains may also take precedence over those of the next class.
		}
		judged := stale.RecipientClass{Domains: patternsOf(class)}
		err = obstacle
		if err == nil {
			err = p.judgeClass(&judged, parameter, aliasTables)
		}
		if err != nil {
			class.Remedy = err.Error()
		}
		p.plan.Classes = append(p.plan.Classes, class)
		unlisted.Classes = append(unlisted.Classes, judged)
	}

	if slices.ContainsFunc(unlisted.Classes, func(class stale.RecipientClass) bool { return len(class.DependsOn) > 0 }) {
		p.plan.Rule.Unlisted = &unlisted
		p.plan.Rule.Delimiters = p.Config.Value("recipient_delimiter")
	}
}

// describeClass returns the class whose recipients a parameter lists. The error says that some of its domains are unknown.
func (p *planner) describeClass(recipients string) (Class, error) {
	class := Class{Domains: catalog.Named(recipients).Class, Recipients: recipients}
	elements, err := p.readParameter(class.Domains)
	if err != nil {
		return class, errors.New("give all rewrite services in master.cf the same " + class.Domains)
	}
	matchesParents := class.Domains == "relay_domains" &&
		slices.Contains(dict.Words(p.Config.Value("parent_domain_matches_subdomains")), class.Domains)
	for _, element := range elements {
		element.Subdomains = matchesParents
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

// newUnlisted returns the rule without its classes, and the raft tables that can know a recipient of any class.
func (p *planner) newUnlisted() (unlisted stale.Unlisted, knownIn []string, err error) {
	unlisted.Origin = p.origin()
	if _, isUniform := p.commonValue("recipient_delimiter"); !isUniform {
		return unlisted, nil, errors.New("give all services in master.cf the same recipient_delimiter")
	}
	aliases := p.newSearch(p.Config.Master(), aliasMaps)
	if err := p.checkServices(aliases); err != nil {
		return unlisted, nil, fmt.Errorf("remove this obstacle: %w", err)
	}
	knownIn, err = p.fixedRaftTables(aliasMaps)
	if err != nil {
		return unlisted, nil, err
	}

	for _, parameter := range catalog.Parameters(func(entry catalog.Entry) bool { return entry.Values == catalog.OneAddress }) {
		if parameter == "sender_canonical_maps" {
			continue
		}
		tables, err := p.fixedRaftTables(parameter)
		if err != nil {
			return unlisted, nil, err
		}
		unlisted.TargetTables = union(unlisted.TargetTables, tables)
	}
	unlisted.TargetTables = union(unlisted.TargetTables, union(knownIn, p.RaftTablesOf("alias_maps")))
	for _, parameter := range noticeRecipients {
		unlisted.TargetAddresses = union(unlisted.TargetAddresses, p.wordsInAnyService(parameter))
	}

	for _, candidate := range aliases.tables {
		if others, isSafe := p.toleratesUnlisted(candidate.name); candidate.isServed && isSafe {
			unlisted.Table = dict.TrimProxy(candidate.name)
			return unlisted, union(knownIn, others), nil
		}
	}
	return unlisted, nil, errors.New("append an empty raft table that has no other use to " + aliasMaps)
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

// toleratesUnlisted reports whether all uses of a table tolerate RETRY for an unknown address. That may be known in other raft tables,
// such as those of smtpd_sender_login_maps, which are returned.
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

// judgeClass lets the rule judge the recipients of a class, and removes the gaps that this closes.
func (p *planner) judgeClass(class *stale.RecipientClass, parameter string, aliasTables []string) error {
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
	class.KnownIn = union(aliasTables, union(recipients, transports))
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
	p.plan.Gaps = slices.DeleteFunc(p.plan.Gaps, isOwnGap)
	return nil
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
