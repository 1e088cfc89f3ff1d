package aliases

// This file finds the unchanged aliases that a change may break. An address or a domain whose mail may now fail is called a seed, and each
// scan of the alias tables finds the aliases that name one.

import (
	"bytes"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/check/internal/model"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route"
)

const (
	// smallSite is the number of aliases up to which a scan takes well under a millisecond. Every change then has its
	// dependents examined, even one that is very unlikely to harm them.
	smallSite = 2000

	// largeAliasShare makes an alias count as large at this fraction of Postfix's limit. When a large alias changes, the
	// aliases that include it may come to exceed the limit.
	largeAliasShare = 20

	// maxSeeds is the number of seeds beyond which it is cheaper to screen all aliases.
	maxSeeds = 50_000
)

// seeds are the addresses and domains whose mail may fail because of the change. Each is searched for once.
type seeds struct {
	isSmallSite bool
	known       map[string]bool // all keys so far
	next        *wanted         // what the next scan has to find
	exhausted   bool            // a scan has examined all aliases

	aliasDomains map[string][]string // caches the results of aliasDomainsOf
}

func (c *Checker) newSeeds() *seeds {
	aliases := 0
	for _, name := range c.aliasTables() {
		aliases += c.After(name).Len()
	}
	return &seeds{
		isSmallSite: aliases <= smallSite,
		known:       map[string]bool{},
		next:        newWanted(c.screen),
	}
}

// aliasTables returns the names of the existing tables whose entries redirect mail.
func (c *Checker) aliasTables() []string {
	var names []string
	for _, name := range c.TableNames() {
		if c.Uses[name].HasRole(catalog.Aliases, catalog.LocalAliases, catalog.Canonical, catalog.BCC) && c.After(name) != nil {
			names = append(names, name)
		}
	}
	return names
}

func (s *seeds) addEverything() {
	s.next.everything = true
	s.next.count++
}

// seed asks for the aliases that name a key of the form user@domain, user or @domain.
func (c *Checker) seed(key string) {
	s := c.seeds
	if s.exhausted || s.known[key] {
		return
	}
	if s.next.everything || len(s.known) >= maxSeeds {
		s.addEverything()
		return
	}
	s.known[key] = true
	s.next.count++

	localPart, domain := model.SplitAddress(key)
	if localPart == "" {
		s.next.addDomain(domain)
	} else {
		s.next.addUser(c.screen.withoutExtension(strings.Trim(localPart, `"`)), domain)
	}
	for _, alias := range c.aliasDomainsOf(domain) {
		c.seed(localPart + "@" + alias)
	}
}

// seedRoute is like seed, for a key in which a bare name is a domain.
func (c *Checker) seedRoute(key string) {
	switch {
	case key == "*":
		c.seeds.addEverything()
	case strings.Contains(key, "@"):
		c.seed(key)
	default:
		c.seed("@" + strings.TrimPrefix(key, "."))
	}
}

// seedRemoval follows up on a deleted entry.
func (c *Checker) seedRemoval(e model.Entry, uses model.Uses) {
	if uses.TakesAddresses() || uses.HasRole(catalog.LocalAliases) {
		c.seed(e.Key)
	}
	// Without its entry, a domain may fall into another class, or get another transport.
	if uses.HasRole(catalog.Transport) || (uses.HasRole(catalog.Domains) && !strings.Contains(e.Key, "@")) {
		c.seedRoute(e.Key)
	}
}

// SeedWrite follows up on a written entry that is not an alias. A new recipient harms nobody.
func (c *Checker) SeedWrite(e model.Entry, uses model.Uses) {
	if e.IsNewDomain(uses) || uses.HasRole(catalog.Transport) && (c.seeds.isSmallSite || c.RefusesMail(e.Value)) {
		c.seedRoute(e.Key)
	}
	if uses.HasRole(catalog.Relocated, catalog.Canonical) {
		c.seed(e.Key)
	}
}

// seedAlias follows up on an alias that has been examined, if the aliases that name it could suffer.
func (c *Checker) seedAlias(cand *candidate) {
	isBroken := len(cand.verdict.faults) > 0
	size := cand.weight
	if size == suspect {
		size = cand.verdict.copies
	}
	isLarge := size*largeAliasShare >= c.screen.limit
	isCatchAll := strings.HasPrefix(cand.Key, "@") && cand.Origin != model.Unchanged
	if isBroken && cand.Origin == model.Added && !c.seeds.isSmallSite && !isCatchAll {
		// If the address did not work before either, the aliases that name it are no worse off.
		isBroken = c.Ctx.Err() != nil || len(c.probe(cand, c.Before).delivered) > 0
	}
	if isBroken || isCatchAll || c.seeds.isSmallSite || isLarge {
		c.seed(cand.Key)
	}
}

// CheckDependents examines the unchanged aliases that lead to a seed. Each scan finds one more level of nesting.
// LostDomains has the domains that are reported as broken already, so the aliases that lead there are left out.
func (c *Checker) CheckDependents(lostDomains map[string]bool) {
	c.lostDomains = lostDomains
	for c.seeds.next.count > 0 {
		sought := c.seeds.next
		c.seeds.next = newWanted(c.screen)
		c.seeds.exhausted = sought.everything
		for _, table := range c.aliasTables() {
			if !c.scan(table, sought) {
				c.Flush()
				c.Found.Report.Unchecked += sought.count + c.seeds.next.count
				return
			}
		}
		if archive := c.Config.Value(model.AlwaysBCC); archive != "" && sought.isNamedIn([]byte(archive)) {
			c.CheckRecipients(model.Entry{Key: model.AlwaysBCC, Origin: model.Unchanged}, archive)
		}
		c.Flush()
	}
}

// scan enqueues the unchanged aliases of a table that name a wanted address. It returns false if it had to stop.
func (c *Checker) scan(name string, sought *wanted) bool {
	if c.MustStop() {
		return false
	}
	before := c.Before(name)
	after := c.After(name)
	if dict.IsPattern(after.Type) {
		for e := range model.EntriesOf(name, after) {
			if sought.isNamedIn([]byte(e.Value)) {
				c.enqueueDependent(e)
			}
		}
		return true
	}
	if before == nil {
		return true // All its entries are new.
	}

	for e := range model.CoveredEntries(name, after) {
		if sought.isNamedIn([]byte(e.Value)) {
			c.enqueueDependent(e)
		}
	}
	visited := 0
	for key, value := range sought.likelyEntries(after) {
		visited++
		if visited%batchSize == 0 && c.MustStop() {
			return false
		}
		if !sought.isNamedIn(value) {
			continue
		}
		if before != after {
			old, _ := before.Get(key)
			if !bytes.Equal(old, value) {
				continue // It has been examined as part of the change.
			}
		}
		c.enqueueDependent(model.Entry{Table: name, Key: string(key), Value: string(value)})
	}
	return true
}

func (c *Checker) enqueueDependent(e model.Entry) {
	e.Origin = model.Unchanged
	uses := c.Uses[e.Table]
	if e.IsAlias(uses) && !c.leadsToLostDomain(e.Value) {
		c.enqueue(aliasCandidate(e, uses))
	}
}

// leadsToLostDomain reports whether a member is in a domain that is reported as broken. That report stands for the aliases too.
func (c *Checker) leadsToLostDomain(members string) bool {
	return len(c.lostDomains) > 0 && slices.ContainsFunc(route.ParseAddresses(strings.ToLower(members)), func(member string) bool {
		_, domain := model.SplitAddress(member)
		return c.lostDomains[domain]
	})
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
