package aliases

// This file finds the aliases and the mailboxes whose domain has been forgotten or mistyped.

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/support/spelling"
	"postraft/ops/route"
)

// A domainUse has the added entries of one domain.
type domainUse struct {
	first   model.Entry
	keys    []string // the first few
	values  []string // of those keys
	count   int
	isAlias bool // all are virtual aliases

	hasCatchAll bool // one entry sends all its mail to fixed addresses, unlike "@old.example @new.example"
}

// noteDomain records the domain of an added entry.
func (c *Checker) noteDomain(e model.Entry, uses model.Uses) {
	at := strings.LastIndexByte(e.Key, '@')
	isAlias := uses.HasParameter(model.VirtualAliasMaps)
	if at < 0 || !isAlias && !uses.HasRole(catalog.Recipients) {
		return
	}
	domain := c.domains[e.Key[at+1:]]
	if domain == nil {
		if len(c.domains) == model.MaxDomains {
			return
		}
		domain = &domainUse{first: e, isAlias: true}
		c.domains[e.Key[at+1:]] = domain
	}
	domain.count++
	domain.isAlias = domain.isAlias && isAlias
	if at == 0 && !strings.HasPrefix(e.Value, "@") {
		domain.hasCatchAll = true
	}
	if len(domain.keys) < findings.MaxExamples {
		domain.keys = append(domain.keys, e.Key)
		domain.values = append(domain.values, e.Value)
	}
}

// CheckHosted reports the recorded domains for which no instance accepts mail.
func (c *Checker) CheckHosted() {
	foreign := slices.Sorted(maps.Keys(c.domains))
	for _, inst := range c.Site.Instances {
		foreign = c.withoutHosted(foreign, inst)
	}
	if len(foreign) == 0 || c.Ctx.Err() != nil {
		return
	}

	named := c.domainsOfMembers(foreign)
	rewritten := c.rewrittenDomains(foreign)
	for _, name := range foreign {
		domain := c.domains[name]
		// An alias can be a step on the way of another, and a site that hosts nothing has aliases only to redirect outgoing mail.
		if domain.isAlias && (named[name] || rewritten[name] || !c.hostsDomains(domain.first.Table)) {
			continue
		}
		problem := api.Problem{
			Kind:    api.DomainNotHosted,
			Message: fmt.Sprintf("no relay accepts mail for %s, the domain of %s", findings.Shorten(name), findings.Shorten(domain.first.Key)),
			Hint:    "correct the domain, or add it to an address class",
		}
		if domain.count > 1 {
			problem.Message += fmt.Sprintf(" and %d more entries", domain.count-1)
			problem = findings.WithExamples(problem, domain.count, domain.keys)
		}
		c.ReportCaused(domain.first, problem, "")
	}
}

// rewrittenDomains returns those of some foreign domains whose aliases only correct outgoing mail, as for a partner with a new address.
// Such aliases lead to the outside again, and their domain does not look like a hosted one with a typing error.
func (c *Checker) rewrittenDomains(foreign []string) map[string]bool {
	rewritten := map[string]bool{}
	c.Batch(func() {
		for _, name := range foreign {
			if c.domains[name].hasCatchAll {
				continue // A catch-all is almost always meant for incoming mail, so somebody has forgotten to list its domain.
			}
			members := route.ParseAddresses(strings.ToLower(strings.Join(c.domains[name].values, ",")))
			rewritten[name] = !slices.ContainsFunc(members, func(member string) bool {
				_, domain := model.SplitAddress(member)
				return domain == "" || c.Hosts(domain)
			})
		}
	})
	listed := c.ListedDomains()
	for _, name := range foreign[:min(len(foreign), maxSuggestions)] {
		if slices.ContainsFunc(listed, func(hosted string) bool { return spelling.Distance(name, hosted, 2) < 2 }) {
			rewritten[name] = false
		}
	}
	return rewritten
}

// withoutHosted returns the domains of which an instance is known to make no use.
func (c *Checker) withoutHosted(domains []string, inst *model.Instance) []string {
	if len(domains) == 0 {
		return nil
	}
	tracer := inst.TracerAt(c.After)
	isRouted := func(domain string) bool {
		return slices.ContainsFunc(dict.Words(inst.Config.Value("transport_maps")), func(table string) bool {
			answer, err := tracer.Lookup(route.Query{Table: table, Key: domain})
			return answer.Found || err != nil
		})
	}
	var foreign []string
	inst.Batch(func() {
		foreign = slices.DeleteFunc(slices.Clone(domains), func(name string) bool {
			class, isKnown := tracer.Classify(name)
			// Programs on the host send mail in its own name.
			isOwn := class.HasBareKeys || name == inst.Config.Value("myhostname") || strings.HasPrefix(name, "localhost")
			return c.Ctx.Err() != nil || !isKnown || class.Class != "" || isOwn || c.domains[name].isAlias && isRouted(name)
		})
	})
	return foreign
}

// domainsOfMembers returns those of some domains that the members of aliases are in.
func (c *Checker) domainsOfMembers(domains []string) map[string]bool {
	sought := newWanted(c.screen)
	for _, domain := range domains {
		sought.addDomain(domain)
	}
	named := map[string]bool{}
	for _, table := range c.FixedTables(catalog.Aliases) {
		for key, members := range sought.likelyEntries(c.After(table)) {
			if !sought.isNamedIn(members) {
				continue
			}
			_, own := model.SplitAddress(string(key))
			for _, member := range route.ParseAddresses(strings.ToLower(string(members))) {
				if _, domain := model.SplitAddress(member); domain != own {
					named[domain] = true
				}
			}
		}
	}
	return named
}

// hostsDomains reports whether some instance has domains besides those of its host. table is one of virtual aliases.
func (c *Checker) hostsDomains(table string) bool {
	for _, inst := range c.Site.Instances {
		aliasDomains := inst.Config.Value(model.VirtualAliasDomains)
		hasOwnList := aliasDomains != "" && aliasDomains != inst.Config.Value(model.VirtualAliasMaps)
		if hasOwnList || inst.Config.Value("virtual_mailbox_domains") != "" || inst.Config.Value(model.RelayDomains) != "" {
			return true
		}
	}
	for key := range c.After(table).After(nil) {
		if !bytes.Contains(key, []byte("@")) && bytes.Contains(key, []byte(".")) {
			return true
		}
	}
	return false
}
