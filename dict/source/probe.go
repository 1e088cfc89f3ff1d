package source

import (
	"context"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/go-ldap/ldap/v3"

	"postraft/dict"
)

// Limits on the keys of a Probe. Postfix sends one query to the server for each key.
const (
	maxStoredKeys   = 8000 // values as they are on the server
	maxComposedKeys = 2000 // combinations of a local part and a domain
	maxLocalParts   = 1000
	maxDomains      = 100
)

// A Probe has the material for testing a Reading against Postfix.
type Probe struct {
	// Keys might exist on the server, but are not in the reading. If Postfix finds one, the reading is incomplete.
	Keys []string

	Remarks []string // see Reading

	// IgnoresAccents is true if the collation of a key column does, unlike a raft table. A remark names the collation.
	IgnoresAccents bool
}

// Probe looks for keys that a dump of an SQL or LDAP server may have missed. The source must name the file that Postfix uses.
//
// A comparison that looks up only the keys of a dump cannot notice missing ones. So Probe deliberately ignores the settings
// and the logic that produced the reading. It takes every value of the columns or attributes that Postfix's query compares with
// the key, regardless of all other conditions.
func (s Source) Probe(ctx context.Context, reading dict.Content) (Probe, error) {
	text := []byte(s.Text)
	if s.Text == "" {
		var err error
		text, err = os.ReadFile(s.what)
		if err != nil {
			return Probe{}, err
		}
	}
	f, err := parseFile(s.kind, s.what, text)
	if err != nil {
		return Probe{}, err
	}

	var candidates *candidateKeys
	if s.kind == kindLDAP {
		candidates = newCandidateKeys(reading, f.queryFilter())
		err = f.probeLDAP(ctx, candidates)
	} else {
		query, _ := f.lookupQuery() // Without a query, probeSQL finds no columns and says so.
		candidates = newCandidateKeys(reading, query)
		err = f.probeSQL(ctx, query, candidates)
	}
	if ctx.Err() != nil {
		return Probe{}, context.Cause(ctx)
	}

	probe := Probe{Keys: candidates.keys()}
	if err != nil {
		probe.Remarks = append(probe.Remarks, fmt.Sprintf("the comparison may not notice keys that the source misses, "+
			"because the server's keys could not be listed independently: %v", f.hideSecrets(err)))
	}
	if s.kind != kindLDAP {
		collations := f.collationRemarks(ctx)
		probe.Remarks = append(probe.Remarks, collations...)
		probe.IgnoresAccents = len(collations) > 0
	}
	return probe, nil
}

// comparedAttribute matches an attribute that a filter compares with the key or a part of it, in whatever way.
var comparedAttribute = regexp.MustCompile(`\(([\w.;-]+)[:~<>=][^()]*%[sudSUD1-9]`)

// probeLDAP adds the values of the attributes that query_filter compares with the key.
func (f *file) probeLDAP(ctx context.Context, candidates *candidateKeys) error {
	query := ldapQuery{base: f.settings["search_base"], scope: f.ldapScope()}
	if at := strings.LastIndexByte(strings.ReplaceAll(query.base, "%%", "__"), '%'); at >= 0 {
		// The base depends on the key, so the search starts at the part that does not.
		_, query.base, _ = strings.Cut(query.base[at:], ",")
		query.scope = ldap.ScopeWholeSubtree
	}
	query.base = strings.ReplaceAll(query.base, "%%", "%")

	// Addresses in mail supply domains if the filter compares only local parts.
	query.attributes = []string{"mail"}
	for _, match := range comparedAttribute.FindAllStringSubmatch(strictFilter(f.queryFilter()), -1) {
		query.attributes = append(query.attributes, match[1])
	}
	slices.Sort(query.attributes)
	query.attributes = slices.Compact(query.attributes)
	query.filter = "(|(" + strings.Join(query.attributes, "=*)(") + "=*))"

	return f.withLDAP(ctx, func(conn *ldapConn) error {
		return conn.scan(query, query.attributes, func(entry *ldap.Entry) error {
			for _, attribute := range entry.Attributes {
				for _, value := range attribute.ByteValues {
					candidates.addValue(string(value))
				}
			}
			return nil
		})
	})
}

// composesAddress matches a query that splits the key, or that assembles an address.
var composesAddress = regexp.MustCompile(`%[udUD1-9]|@`)

// candidateKeys turns values from a server into a bounded sample of the keys that a dump lacks.
type candidateKeys struct {
	composes bool // the values may be only parts of keys

	seed  maphash.Seed
	known map[uint64]bool // hashes of the keys in the reading, and of those that were offered to a sample

	stored     *sample
	localParts *sample
	domains    *sample
}

func newCandidateKeys(reading dict.Content, query string) *candidateKeys {
	c := &candidateKeys{
		composes:   composesAddress.MatchString(query),
		seed:       maphash.MakeSeed(),
		known:      map[uint64]bool{},
		stored:     newSample(maxStoredKeys),
		localParts: newSample(maxLocalParts),
		domains:    newSample(maxDomains),
	}
	for key := range reading.All() {
		c.known[maphash.Bytes(c.seed, key)] = true
	}
	return c
}

// addValue adds the keys that a stored value suggests.
func (c *candidateKeys) addValue(value string) {
	value = string(dict.Fold([]byte(strings.TrimSpace(value))))
	if len(value) > dict.MaxKeyLen || !utf8.ValidString(value) || strings.ContainsFunc(value, unicode.IsControl) {
		return
	}
	c.offer(c.stored, "", value)
	if _, address, hasType := strings.Cut(value, ":"); hasType { // as in smtp:ann@example.com
		value = address
		c.offer(c.stored, "", value)
	}
	if !c.composes {
		return
	}

	local, domain := splitAddress(value)
	if domain == "" && strings.Contains(local, ".") {
		domain = local // It could be either.
	}
	c.offer(c.localParts, "local part ", local)
	c.offer(c.domains, "domain ", domain)
}

// offer adds a text to a sample, unless it is empty or already known in the given namespace.
func (c *candidateKeys) offer(to *sample, namespace, text string) {
	hash := maphash.String(c.seed, namespace+text)
	if text != "" && !c.known[hash] {
		c.known[hash] = true
		to.add(text)
	}
}

// keys returns the sorted sample.
func (c *candidateKeys) keys() []string {
	composed := newSample(maxComposedKeys)
	for _, local := range c.localParts.items {
		c.offer(composed, "", local)
	}
	for _, domain := range c.domains.items {
		c.offer(composed, "", domain)
		c.offer(composed, "", "@"+domain)
		for _, local := range c.localParts.items {
			c.offer(composed, "", local+"@"+domain)
		}
	}
	keys := slices.Concat(c.stored.items, composed.items)
	slices.Sort(keys)
	return keys
}

// A sample keeps a limited number of the items added to it, each with the same probability (reservoir sampling).
type sample struct {
	limit  int
	added  int
	items  []string
	random *rand.Rand
}

// newSample returns a sample with a fixed seed, so that repeating a check gives the same result.
func newSample(limit int) *sample {
	return &sample{limit: limit, random: rand.New(rand.NewPCG(1, 1))}
}

func (s *sample) add(item string) {
	s.added++
	if len(s.items) < s.limit {
		s.items = append(s.items, item)
		return
	}
	if index := s.random.IntN(s.added); index < s.limit {
		s.items[index] = item
	}
}
