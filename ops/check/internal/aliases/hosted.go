package aliases

// This file finds new aliases and mailboxes in a domain that no relay hosts. Such an entry is usually a typing error, as in
// ann@exmaple.com, or its domain has not been added to an address class such as virtual_mailbox_domains.
//
// Postfix applies virtual aliases to all mail, however, so an alias in a foreign domain can be correct. It is not reported if
//
//   - the domain has a transport entry,
//   - another alias leads into the domain,
//   - it redirects outgoing mail, as in "bob@partner.example bob@new-partner.example", or
//   - the site hosts no domains at all.

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/dict/base/spelling"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
)

// maxSampledMembers is how many members of an alias show whether it only redirects outgoing mail.
const maxSampledMembers = 10

// domainEntries summarizes the added entries of one domain.
type domainEntries struct {
	first         model.Entry // without its value
	keys          []string    // the first few
	memberDomains []string    // those of the first members of these keys; "" for a member without one
	count         int

	onlyAliases bool // all are virtual aliases, and none is a mailbox
	hasCatchAll bool // one entry sends all mail to fixed addresses, unlike "@old.example @new.example"
}

func (c *Checker) noteDomain(e model.Entry, uses model.Uses) {
	isAlias := uses.HasParameter(model.VirtualAliasMaps)
	isMailbox := uses.HasRole(catalog.Recipients)
	user, domain, hasAt := mailaddr.Cut(e.Key)
	if !hasAt || !(isAlias || isMailbox) {
		return
	}
	entries := c.domains[domain]
	if entries == nil {
		if len(c.domains) == model.MaxDomains {
			return
		}
		entries = &domainEntries{first: e, onlyAliases: true}
		entries.first.Value = ""
		c.domains[domain] = entries
	}
	entries.count++
	if !isAlias {
		entries.onlyAliases = false
	}
	if user == "" && !strings.HasPrefix(e.Value, "@") {
		entries.hasCatchAll = true
	}
	if len(entries.keys) < findings.MaxExamples {
		entries.keys = append(entries.keys, e.Key)
		entries.addMemberDomains(e.Value)
	}
}

func (d *domainEntries) addMemberDomains(value string) {
	members := dict.RecipientAddresses(strings.ToLower(value))
	for _, member := range members[:min(len(members), maxSampledMembers)] {
		if domain := mailaddr.Domain(member); !slices.Contains(d.memberDomains, domain) {
			d.memberDomains = append(d.memberDomains, strings.Clone(domain)) // A part of the value would keep all of it in memory.
		}
	}
}

// CheckHosted reports the recorded domains for which no instance accepts mail.
func (c *Checker) CheckHosted() {
	foreign := slices.Sorted(maps.Keys(c.domains))
	for _, inst := range c.Site.Instances {
		foreign = c.foreignTo(inst, foreign)
	}
	if len(foreign) == 0 || c.Ctx.Err() != nil {
		return
	}

	isAliasTarget := c.aliasTargets(foreign)
	isRedirected := c.redirectedDomains(foreign)
	for _, domain := range foreign {
		entries := c.domains[domain]
		isPlausible := entries.onlyAliases && (isAliasTarget[domain] || isRedirected[domain] || !c.siteHasDomains(entries.first.Table))
		if !isPlausible {
			c.ReportCaused(entries.first, notHostedProblem(domain, entries), "")
		}
	}
}

func notHostedProblem(domain string, entries *domainEntries) api.Problem {
	problem := api.Problem{
		Kind:    api.DomainNotHosted,
		Message: fmt.Sprintf("no relay accepts mail for %s, the domain of %s", findings.Shorten(domain), findings.Shorten(entries.first.Key)),
		Hint: "correct the domain, or add it to virtual_mailbox_domains if its mailboxes are here, to relay_domains if they are on " +
			"another server, or to virtual_alias_domains if it has none",
	}
	if entries.count > 1 {
		problem.Message += " and " + plural.Count(entries.count-1, "more entry", "more entries")
		problem = findings.WithExamples(problem, entries.count, entries.keys)
	}
	return problem
}

// redirectedDomains says for some foreign domains whether their aliases only redirect outgoing mail. Such aliases lead to the outside
// again, and their domain is not one typing error away from a hosted one.
func (c *Checker) redirectedDomains(foreign []string) map[string]bool {
	isInternal := func(domain string) bool {
		return domain == "" || c.Hosts(domain)
	}
	isRedirected := map[string]bool{}
	c.Batch(func() {
		for _, domain := range foreign {
			entries := c.domains[domain]
			if entries.hasCatchAll {
				continue // A catch-all is almost always meant for incoming mail, so somebody has forgotten to list its domain.
			}
			isRedirected[domain] = !slices.ContainsFunc(entries.memberDomains, isInternal)
		}
	})

	hosted := c.ListedDomains()
	for _, domain := range foreign[:min(len(foreign), maxSuggestions)] {
		if slices.ContainsFunc(hosted, func(other string) bool { return isWithinOneTypo(domain, other) }) {
			isRedirected[domain] = false
		}
	}
	return isRedirected
}

func isWithinOneTypo(a, b string) bool {
	const limit = 2 // Distance stops counting here.
	return spelling.Distance(a, b, limit) < limit
}

// foreignTo returns those of some domains that an instance certainly does not serve.
func (c *Checker) foreignTo(inst *model.Instance, domains []string) []string {
	if len(domains) == 0 {
		return nil
	}
	tracer := inst.TracerAt(c.After)
	var foreign []string
	inst.Batch(func() {
		foreign = nil // Batch may repeat this function.
		for _, domain := range domains {
			if !c.mayServe(inst, tracer, domain) {
				foreign = append(foreign, domain)
			}
		}
	})
	return foreign
}

// mayServe reports whether an instance has a use for the entries of a domain. In doubt it returns true, to avoid a false alarm.
func (c *Checker) mayServe(inst *model.Instance, tracer route.Tracer, domain string) bool {
	// Programs on a host send mail in its own name.
	isOwnName := inst.IsMyHostname(domain) || strings.HasPrefix(domain, "localhost")
	if isOwnName || c.Ctx.Err() != nil {
		return true
	}
	for _, counterpart := range inst.Counterparts(domain) {
		class, isKnown := tracer.Classify(counterpart)
		if !isKnown || class.Class != "" || class.HasBareKeys {
			return true
		}
	}
	return c.domains[domain].onlyAliases && mayHaveTransport(inst, tracer, domain)
}

// mayHaveTransport reports whether a table in transport_maps has an entry for a domain, or cannot be read.
func mayHaveTransport(inst *model.Instance, tracer route.Tracer, domain string) bool {
	return slices.ContainsFunc(dict.Words(inst.Config.Value("transport_maps")), func(table string) bool {
		answer, err := tracer.Lookup(route.Query{Table: table, Key: domain})
		return answer.Found || err != nil
	})
}

// aliasTargets says for some domains whether an alias in another domain has a member there.
func (c *Checker) aliasTargets(domains []string) map[string]bool {
	sought := newWanted(c.screen)
	for _, domain := range domains {
		sought.addDomain(domain)
	}
	isTarget := map[string]bool{}
	for _, table := range c.FixedTables(catalog.Aliases) {
		for key, members := range sought.likelyEntries(c.After(table)) {
			if !sought.isNamedIn(members) {
				continue
			}
			aliasDomain := mailaddr.Domain(string(key))
			for _, member := range dict.RecipientAddresses(strings.ToLower(string(members))) {
				if domain := mailaddr.Domain(member); domain != aliasDomain && sought.domains[domain] {
					isTarget[strings.Clone(domain)] = true
				}
			}
		}
	}
	return isTarget
}

// siteHasDomains reports whether some instance hosts domains besides the names of its host: by a parameter, or by a key such as
// example.com in the given table of virtual aliases.
func (c *Checker) siteHasDomains(aliasTable string) bool {
	for _, inst := range c.Site.Instances {
		aliasDomains := inst.Config.Value(model.VirtualAliasDomains)
		hasOwnList := aliasDomains != "" && aliasDomains != inst.Config.Value(model.VirtualAliasMaps)
		if hasOwnList || inst.Config.Value("virtual_mailbox_domains") != "" || inst.Config.Value(model.RelayDomains) != "" {
			return true
		}
	}
	table := c.After(aliasTable)
	for key := range table.After(nil) {
		if !bytes.Contains(key, []byte("@")) && bytes.Contains(key, []byte(".")) {
			return true
		}
	}
	return false
}
