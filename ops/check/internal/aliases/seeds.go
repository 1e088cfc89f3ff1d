package aliases

// Deleting the mailbox ann@example.com breaks the alias "sales@example.com ann@example.com", which the change does not touch. To find such
// aliases, a review collects seeds: the addresses and domains whose mail may now fail. dependents.go then searches the alias tables for
// members that match a seed.
//
// This file decides which changed entries yield a seed. A needless seed only costs time, whereas a missing one hides a problem.

import (
	"bytes"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
)

const (
	// smallSite is the number of aliases up to which a search takes well under a millisecond. Every change then has its
	// dependents examined, even one that is very unlikely to harm them.
	smallSite = 2000

	// largeAliasShare makes an alias count as large at this fraction of Postfix's limit. When a large alias changes, the
	// aliases that include it may come to exceed the limit.
	largeAliasShare = 20

	// maxSeeds is the number of seeds beyond which it is cheaper to examine all aliases.
	maxSeeds = 50_000
)

// seeds is the work list of the search. Each key enters it once, so the search ends even if aliases form a loop.
type seeds struct {
	isSmallSite bool
	seen        map[string]bool // all keys that have been added
	pending     *wanted         // what the next round of the search has to find
	searchedAll bool            // a round has examined every alias, so further seeds are pointless

	aliasDomains map[string][]string // the results of aliasDomainsOf; nil before its first call
}

func (c *Checker) newSeeds() *seeds {
	aliases := 0
	for _, name := range c.aliasTables() {
		aliases += c.After(name).Len()
	}
	return &seeds{
		isSmallSite: aliases <= smallSite,
		seen:        map[string]bool{},
		pending:     newWanted(c.screen),
	}
}

// addEverything makes the next round examine every alias.
func (s *seeds) addEverything() {
	s.pending.everything = true
	s.pending.count++
}

// takePending returns what the next round has to find, and collects further seeds in empty.
func (s *seeds) takePending(empty *wanted) *wanted {
	taken := s.pending
	s.pending = empty
	s.searchedAll = taken.everything
	return taken
}

// seedAddress adds a seed of the form user@domain, user or @domain.
func (c *Checker) seedAddress(key string) {
	s := c.seeds
	if s.searchedAll || s.seen[key] {
		return
	}
	if s.pending.everything || len(s.seen) >= maxSeeds {
		s.addEverything()
		return
	}
	s.seen[key] = true
	s.pending.count++

	localPart, domain := mailaddr.Split(key)
	if localPart == "" {
		s.pending.addDomain(domain)
	} else {
		s.pending.addUser(c.screen.withoutExtension(strings.Trim(localPart, `"`)), domain)
	}
	for _, aliasDomain := range c.aliasDomainsOf(domain) {
		c.seedAddress(localPart + "@" + aliasDomain)
	}
}

// SeedWrite adds the seeds for a written entry that is not an alias. A new recipient harms nobody, and yields none.
func (c *Checker) SeedWrite(e model.Entry, uses model.Uses) {
	mayBreakRoute := uses.HasRole(catalog.Transport) && (c.seeds.isSmallSite || c.RefusesMail(e.Value))
	if e.IsNewDomain(uses) || mayBreakRoute {
		c.seedRoute(e.Key)
	}
	if uses.HasRole(catalog.Relocated, catalog.Canonical) {
		c.seedAddress(e.Key)
	}
}

// seedAlias adds an alias that has been examined as a seed, if the aliases that include it could suffer.
func (c *Checker) seedAlias(cand *candidate) {
	isWrittenCatchAll := strings.HasPrefix(cand.Key, "@") && cand.Origin != model.Unchanged
	if c.seeds.isSmallSite || isWrittenCatchAll || c.isNewlyBroken(cand) || c.isLarge(cand) {
		c.seedAddress(cand.Key)
	}
}

// isNewlyBroken reports whether an alias has faults, and mail for its address may have arrived before the change.
func (c *Checker) isNewlyBroken(cand *candidate) bool {
	if len(cand.verdict.faults) == 0 {
		return false
	}
	if cand.Origin != model.Added || c.Ctx.Err() != nil {
		return true
	}
	// If the address of a new alias did not work before either, the aliases that include it are no worse off.
	before := c.probe(cand, c.Before)
	return len(before.delivered) > 0
}

// isLarge reports whether an alias expands to a notable share of the addresses that Postfix allows.
func (c *Checker) isLarge(cand *candidate) bool {
	size := cand.weight
	if cand.isSuspect {
		size = cand.verdict.copies // The screen could not count them, but the trace has.
	}
	return size*largeAliasShare >= c.screen.limit
}

// seedRoute adds a seed for a key of transport(5) or of a list of domains, where a name without "@" is a domain and "*" matches all.
func (c *Checker) seedRoute(key string) {
	switch {
	case key == "*":
		c.seeds.addEverything()
	case strings.Contains(key, "@"):
		c.seedAddress(key)
	default:
		c.seedAddress("@" + strings.TrimPrefix(key, "."))
	}
}

func (c *Checker) seedRemoval(e model.Entry, uses model.Uses) {
	if uses.TakesAddresses() || uses.HasRole(catalog.LocalAliases) {
		c.seedAddress(e.Key)
	}
	// Without its entry, a domain may fall into another class, or get another transport.
	if uses.HasRole(catalog.Transport) || (uses.HasRole(catalog.Domains) && !strings.Contains(e.Key, "@")) {
		c.seedRoute(e.Key)
	}
}

// aliasDomainsOf returns the domains with an entry "@alias @target", which gives each address in the target domain a second
// name. An empty target stands for any.
func (c *Checker) aliasDomainsOf(target string) []string {
	if c.seeds.aliasDomains != nil {
		return c.seeds.aliasDomains[target]
	}
	byTarget := map[string][]string{}
	for _, name := range c.aliasTables() {
		for key, value := range c.After(name).Prefix([]byte("@")) {
			domain, isAliasDomain := bytes.CutPrefix(value, []byte("@"))
			if isAliasDomain {
				folded := string(dict.Fold(domain))
				byTarget[folded] = append(byTarget[folded], string(key[1:]))
				byTarget[""] = append(byTarget[""], string(key[1:]))
			}
		}
	}
	c.seeds.aliasDomains = byTarget
	return byTarget[target]
}
