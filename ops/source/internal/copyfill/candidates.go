package copyfill

// This file chooses the keys and templates to fetch. The caller replaces each key with its template if one applies, so naming a needless
// key costs no statement.
//
// A query that compares whole keys can only find the names in its own cells. One that takes addresses apart also finds addresses that no
// row contains. For example, these rows make ann@old.example valid:
//
//	mailbox:        ann@example.com
//	alias_domain:   old.example, example.com
//
// On a small site, every local part is therefore combined with every domain. That would be quadratic on a large one, where a local part
// gets only its own domains and their aliases, and the few others that namesakes.go chooses.

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict/fallback/copytable"
	"postraft/ops/source/internal/queryshape"
)

const (
	// allPairsLimit is the number of combinations of a local part and a domain up to which all are asked.
	allPairsLimit = 5000

	// Beyond the site's own addresses, the combinations are limited to minExtraPairs, or to pairsPerAddress for each address.
	minExtraPairs   = 200_000
	pairsPerAddress = 5
)

// A chooser passes the keys that are worth asking for one copy to a function.
type chooser struct {
	query Query
	rule  *copytable.Rule // says which keys share an answer
	words copytable.Set   // the words in the query's rows
	add   func(key string)

	isSmall    bool // the site has few enough names for unlikely keys to be asked too
	extraPairs int  // the number of combinations that may still be added
}

// chooseKeys calls add for each candidate, which may be a template, and may be repeated.
func chooseKeys(job Job, rule *copytable.Rule, words copytable.Set, add func(key string)) {
	c := &chooser{query: job.Query, rule: rule, words: words, add: add}
	c.addFixedKeys()
	c.addOwnNames(job.Tables)
	if usesSiteNames(rule) {
		c.addSite(job.Names())
	}
}

// addFixedKeys adds the keys that Postfix looks up on any site, and the templates for strangers.
func (c *chooser) addFixedKeys() {
	c.add("*")    // the wildcard of transport(5)
	c.add("<>")   // the null sender
	c.add(`"<>"`) // the same in the tables that depend on the sender
	c.addWithoutDomain(copytable.AnyUser)
	c.addWithoutDomain("")
}

// addOwnNames adds the names that the query compares with the key.
func (c *chooser) addOwnNames(tables map[string]*Rows) {
	for _, literal := range c.query.Plan.Literals {
		c.addNamesIn(literal)
	}
	if c.rule.HasGate && c.rule.Doubt == "" {
		return // The query compares the domain of each key, so it finds only addresses, and addSite has those.
	}
	for cell := range comparedCells(c.query.Plan, tables) {
		c.addNamesIn(cell)
	}
}

func (c *chooser) addNamesIn(value string) {
	for _, name := range namesIn(value) {
		c.add(name)
		for _, trimmed := range trimmedForms(name, c.query.Plan.Trimmed) {
			c.add(trimmed)
		}
	}
}

// usesSiteNames reports whether the query may find keys that are not in its own cells.
func usesSiteNames(rule *copytable.Rule) bool {
	return rule.SplitsAddresses() || rule.Doubt != ""
}

// addSite adds the addresses of the site, and the parts that Postfix looks up for them.
func (c *chooser) addSite(site *Names) {
	constants := c.constantNames()
	domains := distinct(slices.Concat(site.domains(), constants.domains()))
	localParts := slices.Concat(site.localParts(), constants.localParts())
	if all, isSmall := fewLocalParts(localParts, allPairsLimit/max(len(domains), 1)); isSmall {
		c.addSmallSite(all, domains)
	} else {
		c.addLargeSite(localParts, domains, site, constants)
	}
}

// addSmallSite adds each combination of a local part and a domain.
func (c *chooser) addSmallSite(locals, domains []string) {
	c.isSmall = true
	c.addFixedKeys() // Its templates now get an empty extension too.
	c.addLocalPartsAlone(locals)
	for _, domain := range domains {
		c.addDomain(domain)
		if c.usesBothPartsIn(domain) {
			c.addAddresses(locals, domain)
		}
	}
}

// addLargeSite adds the addresses that are likely to exist.
func (c *chooser) addLargeSite(localParts [][]string, domains []string, site, constants *Names) {
	addresses := 0
	for _, locals := range localParts {
		addresses += len(locals)
		c.addLocalPartsAlone(locals)
	}
	c.extraPairs = max(pairsPerAddress*addresses, minExtraPairs)
	for _, domain := range domains {
		c.addDomain(domain)
		if c.usesBothPartsIn(domain) {
			c.addLikelyAddresses(domain, site, constants)
		}
	}
	c.addNamesakes(site, localParts, domains)
}

// addDomain adds example.com, @example.com, and the template for its unknown users.
func (c *chooser) addDomain(domain string) {
	c.add(domain)
	c.addAddresses([]string{"", copytable.AnyUser}, domain)
}

// constantNames returns the names in the query and in its settings.
func (c *chooser) constantNames() *Names {
	constants := emptyNames()
	for _, literal := range c.query.Plan.Literals {
		var names rowNames
		names.add(literal, queryshape.Name)
		constants.addRow(names, nil)
	}
	for _, domain := range c.query.Domains {
		constants.addRow(rowNames{domains: []string{domain}}, nil)
	}
	return constants
}

// fewLocalParts returns the distinct names in some lists, unless they exceed a limit.
func fewLocalParts(lists [][]string, limit int) (locals []string, areFew bool) {
	seen := map[string]bool{}
	for _, list := range lists {
		for _, local := range list {
			seen[local] = true
			if len(seen) > limit {
				return nil, false
			}
		}
	}
	return slices.Collect(maps.Keys(seen)), true
}

// addLocalPartsAlone adds local parts without a known domain, such as the info of the outside sender info@far.example. That is needless if
// the query ignores local parts or unknown domains, and useless if the copy has a doubt, and so no templates.
func (c *chooser) addLocalPartsAlone(locals []string) {
	if c.rule.IgnoresLocalPart || c.rule.HasGate || c.rule.Doubt != "" {
		return
	}
	for _, local := range locals {
		c.addWithoutDomain(local)
	}
}

// usesBothPartsIn reports whether each address in a domain may have its own answer.
func (c *chooser) usesBothPartsIn(domain string) bool {
	if c.rule.Doubt != "" {
		return true
	}
	return !c.rule.IgnoresLocalPart && !c.rule.IgnoresDomain && c.rule.PassesGate(domain, c.words)
}

// addLikelyAddresses adds the addresses of one domain of a large site: those that are stored, and those that the domain has as an alias.
func (c *chooser) addLikelyAddresses(domain string, site, constants *Names) {
	c.addAddresses(site.localsOf[domain], domain)
	c.addAddresses(constants.localsOf[domain], domain)
	if !site.isOwnDomain[domain] && !constants.isOwnDomain[domain] {
		return // The domain occurs only within addresses, as that of an outside provider does.
	}

	extra := [][]string{constants.withoutDomain, site.withoutDomain}
	for _, alias := range site.aliasesOf[domain] {
		extra = append(extra, site.localsOf[alias])
	}
	for _, literal := range c.query.Plan.Literals {
		// A query with CONCAT('%u', '@example.com') makes other domains aliases of that one.
		if base, isDomain := strings.CutPrefix(literal, "@"); isDomain {
			extra = append(extra, site.localsOf[base])
		}
	}
	for _, locals := range extra {
		if len(locals) <= c.extraPairs {
			c.extraPairs -= len(locals)
			c.addAddresses(locals, domain)
		}
	}
}

func (c *chooser) addAddresses(locals []string, domain string) {
	suffix := "@" + domain
	for _, local := range locals {
		c.addWithExtensions(local, suffix)
	}
}

func (c *chooser) addWithoutDomain(local string) {
	for _, suffix := range []string{"", "@", "@" + copytable.AnyDomain} {
		c.addWithExtensions(local, suffix)
	}
}

// addWithExtensions adds the key local+suffix, and its forms with an extension if the query knows about those.
func (c *chooser) addWithExtensions(local, suffix string) {
	c.add(local + suffix)
	parts := copytable.Split(local, c.rule.Delimiters)
	if parts.User != local && !strings.Contains(local, "@") {
		c.add(parts.User + suffix)
	}
	for _, delimiter := range strings.Split(c.rule.Delimiters, "") {
		c.add(parts.User + delimiter + copytable.AnyExtension + suffix)
		if parts.Extension != "" || c.isSmall { // No template covers an empty extension, as in ann+@example.com.
			c.add(parts.User + delimiter + parts.Extension + suffix)
		}
	}
}
