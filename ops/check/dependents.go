package check

import (
	"bytes"
	"encoding/binary"
	"iter"
	"strings"

	"postraft/dict"
	"postraft/fsm"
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

	// maxNeedles is the number of local parts up to which a scan skips the blocks that contain none of them.
	maxNeedles = 8
)

// seeds are the addresses and domains whose mail may fail because of the change. Each is searched for once.
type seeds struct {
	isSmallSite bool
	known       map[string]bool // all keys so far
	next        wanted          // what the next scan has to find
	exhausted   bool            // a scan has examined all aliases
}

// wanted describes the members that a scan looks for. Local parts have no extension.
type wanted struct {
	everything  bool
	users       map[string][]string // the domains by local part; "" stands for any domain
	domains     map[string]bool     // including their subdomains
	userDomains map[string]bool     // the domains in users
	count       int
}

func (c *checker) newSeeds() *seeds {
	aliases := 0
	for _, name := range c.aliasTables() {
		aliases += c.after(name).Len()
	}
	return &seeds{
		isSmallSite: aliases <= smallSite,
		known:       map[string]bool{},
	}
}

// aliasTables returns the names of the existing tables whose entries redirect mail.
func (c *checker) aliasTables() []string {
	var names []string
	for _, name := range c.tableNames() {
		if (hasRole(c.uses[name], roleAliases) || hasRole(c.uses[name], roleLocalAliases)) && c.after(name) != nil {
			names = append(names, name)
		}
	}
	return names
}

func (s *seeds) addEverything() {
	s.next = wanted{everything: true, count: s.next.count + 1}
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
	if s.next.count == 0 {
		s.next.users = map[string][]string{}
		s.next.userDomains = map[string]bool{}
		s.next.domains = map[string]bool{}
	}
	s.next.count++

	localPart, domain := splitAddress(key)
	if localPart == "" {
		s.next.domains[domain] = true
		return
	}
	user := c.screen.withoutExtension(strings.Trim(localPart, `"`))
	s.next.users[user] = append(s.next.users[user], domain)
	s.next.userDomains[domain] = true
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
	if takesAddresses(uses) || hasRole(uses, roleLocalAliases) {
		c.seed(e.key)
	}
	// Without its entry, a domain may fall into another class, or get another transport.
	if hasRole(uses, roleTransport) || (hasRole(uses, roleDomains) && !strings.Contains(e.key, "@")) {
		c.seedRoute(e.key)
	}
}

// seedWrite follows up on a written entry that is not an alias. A new recipient harms nobody.
func (c *checker) seedWrite(e entry, uses []use) {
	if isNewDomain(e, uses) || (c.seeds.isSmallSite && hasRole(uses, roleTransport)) {
		c.seedRoute(e.key)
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
	isCatchAll := strings.HasPrefix(cand.key, "@")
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
		c.seeds.next = wanted{}
		c.seeds.exhausted = sought.everything
		for _, table := range c.aliasTables() {
			if !c.scan(table, &sought) {
				c.flush()
				c.found.report.Unchecked += sought.count + c.seeds.next.count
				return
			}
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
			if c.namesWanted([]byte(e.value), sought) {
				c.enqueueDependent(e)
			}
		}
		return true
	}
	if before == nil {
		return true // All its entries are new.
	}

	for key, value := range likelyEntries(after, sought) {
		if c.mustStop() {
			return false
		}
		if !c.namesWanted(value, sought) {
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
	if isAlias {
		c.enqueue(alias)
	}
}

// likelyEntries yields at least those entries of a table whose values contain a wanted local part, and the entries for
// whole domains, whose values need not have one.
func likelyEntries(table *fsm.Table, sought *wanted) iter.Seq2[[]byte, []byte] {
	if sought.everything || len(sought.domains) > 0 || len(sought.users) > maxNeedles || table.Len() <= smallSite {
		return table.After(nil)
	}
	var needles [][]byte
	for user := range sought.users {
		if !dict.IsASCII([]byte(user)) {
			return table.After(nil)
		}
		needles = append(needles, foldRoughly(nil, []byte(user)))
	}

	var folded []byte
	return table.Search(nil, func(prefix, _, rest []byte) bool {
		if len(prefix) == 0 || prefix[0] == '@' {
			return true
		}
		folded = foldRoughly(folded[:0], rest)
		for _, needle := range needles {
			if bytes.Contains(folded, needle) {
				return true
			}
		}
		return false
	})
}

// foldRoughly appends text with the case bit set in every byte. Texts that differ only in the case of ASCII letters become
// equal, as do a few others. That suffices for a filter, and takes one step for eight bytes.
func foldRoughly(dst, text []byte) []byte {
	const caseBit, caseBits = 0x20, 0x2020202020202020
	for len(text) >= 8 {
		dst = binary.LittleEndian.AppendUint64(dst, binary.LittleEndian.Uint64(text)|caseBits)
		text = text[8:]
	}
	for _, b := range text {
		dst = append(dst, b|caseBit)
	}
	return dst
}

// namesWanted reports whether a list of members may include a wanted address.
func (c *checker) namesWanted(members []byte, sought *wanted) bool {
	if sought.everything {
		return true
	}
	c.folded = dict.AppendFold(c.folded[:0], members)
	start := 0
	for i := 0; i <= len(c.folded); i++ {
		if i < len(c.folded) && !endsMember(c.folded[i]) {
			continue
		}
		if i > start && sought.includes(c.folded[start:i], c.screen.delimiters) {
			return true
		}
		start = i + 1
	}
	return false
}

func endsMember(b byte) bool {
	return b <= ' ' || b == ',' || b == ';' || b == '<' || b == '>' || b == '(' || b == ')' || b == ':'
}

// includes reports whether a member is wanted, or may be once Postfix has completed it.
func (w *wanted) includes(member []byte, delimiters string) bool {
	user := member
	var domain []byte
	at := bytes.LastIndexByte(member, '@')
	if at >= 0 {
		user = member[:at]
		domain = bytes.TrimSuffix(member[at+1:], []byte("."))
	}
	if len(user) == 0 {
		return w.userDomains[string(domain)] || w.domains[string(domain)] // @domain keeps the local part, which could be any.
	}
	if user[0] == '"' || user[0] == '\\' {
		user = bytes.Trim(user, `"\`)
	}
	extension := bytes.IndexAny(user, delimiters)
	if extension > 0 {
		user = user[:extension]
	}

	for _, wantedDomain := range w.users[string(user)] {
		if wantedDomain == "" || at < 0 || wantedDomain == string(domain) {
			return true
		}
	}
	if len(w.domains) == 0 {
		return false
	}
	for len(domain) > 0 {
		if w.domains[string(domain)] {
			return true
		}
		_, domain, _ = bytes.Cut(domain, []byte("."))
	}
	return at < 0
}
