package pass

// Postfix can only be asked whether it hosts one domain. This file lists them, as far as main.cf and the readable tables name them.

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix"
	"postraft/ops/postfix/catalog"
)

// LiteralDomains returns the plain names among the postfix.LiteralDomains of a parameter. The caller must not modify them.
func (p *Pass) LiteralDomains(parameter string) []string {
	if _, isKnown := p.domains[parameter]; !isKnown {
		domains := postfix.LiteralDomains(p.Config.Value(parameter), p.TracerAfter.ReadFile)
		p.domains[parameter] = slices.DeleteFunc(domains, func(name string) bool { return !model.IsPlain(name) })
	}
	return p.domains[parameter]
}

// ListedDomains returns the domains in all address classes. It may have duplicates.
func (p *Pass) ListedDomains() []string {
	var domains []string
	for _, parameter := range catalog.AddressClasses() {
		domains = append(domains, p.LiteralDomains(parameter)...)
	}
	for _, table := range p.FixedTables(catalog.Domains) {
		for key, value := range p.After(table).After(nil) {
			// In a table of aliases, "ann.lee ann@example.com" is an alias for a local name.
			if bytes.IndexByte(key, '@') < 0 && bytes.IndexByte(key, '.') > 0 && bytes.IndexByte(value, '@') < 0 {
				domains = append(domains, string(key))
			}
		}
	}
	return domains
}

// FirstAddresses returns, by domain, the first mailbox or else the first alias.
func (p *Pass) FirstAddresses() map[string]string {
	addresses := map[string]string{}
	for _, table := range p.AddressTables() {
		for key := range p.After(table).After(nil) {
			domain := mailaddr.Domain(key)
			if addresses[string(domain)] == "" && len(addresses) < model.MaxDomains && model.IsOrdinaryAddress(string(key)) {
				addresses[string(domain)] = string(key)
			}
		}
	}
	return addresses
}

// RecipientPerDomain returns one address in each hosted domain, sorted by domain. That is postmaster, unless a table has another.
func (p *Pass) RecipientPerDomain() []string {
	addresses := p.FirstAddresses()
	isListed := map[string]bool{}
	for _, domain := range p.ListedDomains() {
		isListed[domain] = true
		if addresses[domain] == "" {
			addresses[domain] = "postmaster@" + domain
		}
	}
	var recipients []string
	p.Batch(func() {
		recipients = nil
		for _, domain := range slices.Sorted(maps.Keys(addresses)) {
			if !model.IsLocalhost(domain) && p.Ctx.Err() == nil && (isListed[domain] || p.Hosts(domain)) {
				recipients = append(recipients, addresses[domain])
			}
		}
	})
	return recipients
}

// Hosts reports whether a domain is known to be in an address class.
func (p *Pass) Hosts(domain string) bool {
	class, isKnown := p.TracerAfter.Classify(domain)
	return isKnown && class.Class != ""
}

// ClassesOf returns the address classes that list a domain, if that is a conflict. As in Postfix, mydestination may overlap
// with relay_domains, which used to be the default.
func (p *Pass) ClassesOf(domain string) []string {
	const unlikelyDomain = "any-domain.invalid"
	var classes []string
	for _, class := range catalog.AddressClasses() {
		// A list that matches every domain is meant as a fallback.
		if p.TracerAfter.Lists(class, domain) && !p.TracerAfter.Lists(class, unlikelyDomain) {
			classes = append(classes, class)
		}
	}
	if len(classes) < 2 || slices.Equal(classes, []string{model.MyDestination, model.RelayDomains}) {
		return nil
	}
	return classes
}

// ConflictProblem describes a domain that several address classes list.
func ConflictProblem(domain string, classes []string) api.Problem {
	conflict := " is listed in " + strings.Join(classes, " and ") + ", and Postfix uses only the first"
	problem := api.Problem{Kind: api.DomainClassConflict, Message: findings.Shorten(domain) + conflict, Hint: "keep the domain in one of them"}
	return findings.WithCause(problem, "a domain"+conflict, problem.Hint)
}
