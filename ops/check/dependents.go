package check

import (
	"bytes"
	"slices"
	"strings"

	"postraft/dict"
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

func (c *checker) newSeeds() *seeds {
	aliases := 0
	for _, name := range c.aliasTables() {
		aliases += c.after(name).Len()
	}
	return &seeds{
		isSmallSite: aliases <= smallSite,
		known:       map[string]bool{},
		next:        newWanted(c.screen),
	}
}

// aliasTables returns the names of the existing tables whose entries redirect mail.
func (c *checker) aliasTables() []string {
	var names []string
	for _, name := range c.tableNames() {
		if hasRole(c.uses[name], catalog.Aliases, catalog.LocalAliases, catalog.Canonical, catalog.BCC) && c.after(name) != nil {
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
func (c *checker) seed(key string) {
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

	localPart, domain := splitAddress(key)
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
func (c *checker) seedRoute(key string) {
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
func (c *checker) seedRemoval(e entry, uses []use) {
	if takesAddresses(uses) || hasRole(uses, catalog.LocalAliases) {
		c.seed(e.key)
	}
	// Without its entry, a domain may fall into another class, or get another transport.
	if hasRole(uses, catalog.Transport) || (hasRole(uses, catalog.Domains) && !strings.Contains(e.key, "@")) {
		c.seedRoute(e.key)
	}
}

// seedWrite follows up on a written entry that is not an alias. A new recipient harms nobody.
func (c *checker) seedWrite(e entry, uses []use) {
	if isNewDomain(e, uses) || hasRole(uses, catalog.Transport) && (c.seeds.isSmallSite || c.refusesMail(e.value)) {
		c.seedRoute(e.key)
	}
	if hasRole(uses, catalog.Relocated, catalog.Canonical) {
		c.seed(e.key)
	}
}

// seedAlias follows up on an alias that has been examined, if the aliases that name it could suffer.
func (c *checker) seedAlias(cand *candidate) {
	isBroken := len(cand.verdict.faults) > 0
	size := cand.weight
	if size == suspect {
		size = cand.verdict.copies
	}
	isLarge := size*largeAliasShare >= c.screen.limit
	isCatchAll := strings.HasPrefix(cand.key, "@") && cand.origin != unchanged
	if isBroken && cand.origin == added && !c.seeds.isSmallSite && !isCatchAll {
		// If the address did not work before either, the aliases that name it are no worse off.
		isBroken = c.ctx.Err() != nil || len(c.probe(cand, c.before).delivered) > 0
	}
	if isBroken || isCatchAll || c.seeds.isSmallSite || isLarge {
		c.seed(cand.key)
	}
}

// checkDependents examines the unchanged aliases that lead to a seed. Each scan finds one more level of nesting.
func (c *checker) checkDependents() {
	for c.seeds.next.count > 0 {
		sought := c.seeds.next
		c.seeds.next = newWanted(c.screen)
		c.seeds.exhausted = sought.everything
		for _, table := range c.aliasTables() {
			if !c.scan(table, sought) {
				c.flush()
				c.found.report.Unchecked += sought.count + c.seeds.next.count
				return
			}
		}
		if archive := c.config.Value(alwaysBCC); archive != "" && sought.isNamedIn([]byte(archive)) {
			c.enqueue(candidate{entry: entry{key: alwaysBCC, origin: unchanged}, kind: recipientList, members: archive})
		}
		c.flush()
	}
}

// scan enqueues the unchanged aliases of a table that name a wanted address. It returns false if it had to stop.
func (c *checker) scan(name string, sought *wanted) bool {
	if c.mustStop() {
		return false
	}
	before := c.before(name)
	after := c.after(name)
	if dict.IsPattern(after.Type) {
		for e := range entriesOf(name, after) {
			if sought.isNamedIn([]byte(e.value)) {
				c.enqueueDependent(e)
			}
		}
		return true
	}
	if before == nil {
		return true // All its entries are new.
	}

	for e := range coveredEntries(name, after) {
		if sought.isNamedIn([]byte(e.value)) {
			c.enqueueDependent(e)
		}
	}
	visited := 0
	for key, value := range sought.likelyEntries(after) {
		visited++
		if visited%batchSize == 0 && c.mustStop() {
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
		c.enqueueDependent(entry{table: name, key: string(key), value: string(value)})
	}
	return true
}

func (c *checker) enqueueDependent(e entry) {
	e.origin = unchanged
	alias, isAlias := asAlias(e, c.uses[e.table])
	if isAlias && !c.leadsToLostDomain(alias.members) {
		c.enqueue(alias)
	}
}

// leadsToLostDomain reports whether a member is in a domain that is reported as broken. That report stands for the aliases too.
func (c *checker) leadsToLostDomain(members string) bool {
	return len(c.lostDomains) > 0 && slices.ContainsFunc(route.ParseAddresses(strings.ToLower(members)), func(member string) bool {
		_, domain := splitAddress(member)
		return c.lostDomains[domain]
	})
}

// aliasDomainsOf returns the domains with an entry "@alias @target", which gives each address in the target domain a second
// name. An empty target stands for any.
func (c *checker) aliasDomainsOf(target string) []string {
	if c.seeds.aliasDomains != nil {
		return c.seeds.aliasDomains[target]
	}
	byTarget := map[string][]string{}
	for _, name := range c.aliasTables() {
		for key, value := range c.after(name).Prefix([]byte("@")) {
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
