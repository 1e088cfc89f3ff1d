package check

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route"
)

// This file finds the aliases and the mailboxes whose domain has been forgotten or mistyped.

// maxDomains limits the domains that checkHosted looks at.
const maxDomains = 100_000

// A domainUse has the added entries of one domain.
type domainUse struct {
	first   entry
	keys    []string // the first few
	values  []string // of those keys
	count   int
	isAlias bool // all are virtual aliases

	hasCatchAll bool // one entry sends all its mail to fixed addresses, unlike "@old.example @new.example"
}

// noteDomain records the domain of an added entry.
func (c *checker) noteDomain(e entry, uses []use) {
	at := strings.LastIndexByte(e.key, '@')
	isAlias := hasParameter(uses, virtualAliasMaps)
	if at < 0 || !isAlias && !hasRole(uses, catalog.Recipients) {
		return
	}
	domain := c.domains[e.key[at+1:]]
	if domain == nil {
		if len(c.domains) == maxDomains {
			return
		}
		domain = &domainUse{first: e, isAlias: true}
		c.domains[e.key[at+1:]] = domain
	}
	domain.count++
	domain.isAlias = domain.isAlias && isAlias
	if at == 0 && !strings.HasPrefix(e.value, "@") {
		domain.hasCatchAll = true
	}
	if len(domain.keys) < maxExamples {
		domain.keys = append(domain.keys, e.key)
		domain.values = append(domain.values, e.value)
	}
}

// checkHosted reports the recorded domains for which no instance accepts mail.
func (c *checker) checkHosted() {
	foreign := slices.Sorted(maps.Keys(c.domains))
	for _, inst := range c.found.site.instances {
		foreign = c.withoutHosted(foreign, inst)
	}
	if len(foreign) == 0 || c.ctx.Err() != nil {
		return
	}

	named := c.domainsOfMembers(foreign)
	rewritten := c.rewrittenDomains(foreign)
	for _, name := range foreign {
		domain := c.domains[name]
		// An alias can be a step on the way of another, and a site that hosts nothing has aliases only to redirect outgoing mail.
		if domain.isAlias && (named[name] || rewritten[name] || !c.hostsDomains(domain.first.table)) {
			continue
		}
		problem := api.Problem{
			Kind:    api.DomainNotHosted,
			Message: fmt.Sprintf("no relay accepts mail for %s, the domain of %s", shorten(name), shorten(domain.first.key)),
			Hint:    "correct the domain, or add it to an address class",
		}
		if domain.count > 1 {
			problem.Message += fmt.Sprintf(" and %d more entries", domain.count-1)
			problem = withExamples(problem, domain.count, domain.keys)
		}
		c.reportCaused(domain.first, problem, "")
	}
}

// rewrittenDomains returns those of some foreign domains whose aliases only correct outgoing mail, as for a partner with a new address.
// Such aliases lead to the outside again, and their domain does not look like a hosted one with a typing error.
func (c *checker) rewrittenDomains(foreign []string) map[string]bool {
	rewritten := map[string]bool{}
	c.Batch(func() {
		for _, name := range foreign {
			if c.domains[name].hasCatchAll {
				continue // A catch-all is almost always meant for incoming mail, so somebody has forgotten to list its domain.
			}
			members := route.ParseAddresses(strings.ToLower(strings.Join(c.domains[name].values, ",")))
			rewritten[name] = !slices.ContainsFunc(members, func(member string) bool {
				_, domain := splitAddress(member)
				return domain == "" || c.hosts(domain)
			})
		}
	})
	listed := c.listedDomains()
	for _, name := range foreign[:min(len(foreign), maxSuggestions)] {
		if slices.ContainsFunc(listed, func(hosted string) bool { return editDistance(name, hosted, 2) < 2 }) {
			rewritten[name] = false
		}
	}
	return rewritten
}

// withoutHosted returns the domains of which an instance is known to make no use.
func (c *checker) withoutHosted(domains []string, inst *instance) []string {
	if len(domains) == 0 {
		return nil
	}
	tracer := inst.TracerAt(c.after)
	isRouted := func(domain string) bool {
		return slices.ContainsFunc(dict.Words(inst.config.Value("transport_maps")), func(table string) bool {
			answer, err := tracer.Lookup(route.Query{Table: table, Key: domain})
			return answer.Found || err != nil
		})
	}
	var foreign []string
	inst.Batch(func() {
		foreign = slices.DeleteFunc(slices.Clone(domains), func(name string) bool {
			class, isKnown := tracer.Classify(name)
			// Programs on the host send mail in its own name.
			isOwn := class.HasBareKeys || name == inst.config.Value("myhostname") || strings.HasPrefix(name, "localhost")
			return c.ctx.Err() != nil || !isKnown || class.Class != "" || isOwn || c.domains[name].isAlias && isRouted(name)
		})
	})
	return foreign
}

// domainsOfMembers returns those of some domains that the members of aliases are in.
func (c *checker) domainsOfMembers(domains []string) map[string]bool {
	sought := newWanted(c.screen)
	for _, domain := range domains {
		sought.addDomain(domain)
	}
	named := map[string]bool{}
	for _, table := range c.fixedTables(catalog.Aliases) {
		for key, members := range sought.likelyEntries(c.after(table)) {
			if !sought.isNamedIn(members) {
				continue
			}
			_, own := splitAddress(string(key))
			for _, member := range route.ParseAddresses(strings.ToLower(string(members))) {
				if _, domain := splitAddress(member); domain != own {
					named[domain] = true
				}
			}
		}
	}
	return named
}

// hostsDomains reports whether some instance has domains besides those of its host. table is one of virtual aliases.
func (c *checker) hostsDomains(table string) bool {
	for _, inst := range c.found.site.instances {
		aliasDomains := inst.config.Value(virtualAliasDomains)
		hasOwnList := aliasDomains != "" && aliasDomains != inst.config.Value(virtualAliasMaps)
		if hasOwnList || inst.config.Value("virtual_mailbox_domains") != "" || inst.config.Value(relayDomains) != "" {
			return true
		}
	}
	for key := range c.after(table).After(nil) {
		if !bytes.Contains(key, []byte("@")) && bytes.Contains(key, []byte(".")) {
			return true
		}
	}
	return false
}
