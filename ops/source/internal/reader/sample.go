package reader

// "postraft source check" and "postraft adopt" compare the entries of a source with Postfix's own lookups. A comparison that looks up only
// the keys of those entries cannot notice missing ones. So this file finds further keys to look up, and deliberately ignores the query that
// has produced the entries. It takes every value of the columns that Postfix's query compares with the key, regardless of other conditions.

import (
	"context"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/source/internal/conn"
)

// These limit the keys of a KeySample. Postfix sends one query to the server for each.
const (
	maxStoredKeys   = 8000 // values as they are on the server
	maxComposedKeys = 2000 // combinations of a local part and a domain
	maxLocalParts   = 1000
	maxDomains      = 100
)

// A KeySample has the material for testing the entries of a source against Postfix.
type KeySample struct {
	// Keys might exist on the server, but are not among the entries. If Postfix finds one, the entries are incomplete.
	Keys []string

	Remarks []string // see Reading

	// IgnoresAccents is true if the collation of a key column does, unlike a raft table. A remark names the collation.
	IgnoresAccents bool
}

// SampleKeys looks for keys that some entries of a table may lack. It fails only if ctx ends. Any other failure becomes a remark.
func SampleKeys(ctx context.Context, table conn.Table, entries dict.Content) (KeySample, error) {
	lookup, _ := table.Driver.Lookup(table.File) // Without a query, the driver finds no columns and says so.
	candidates := newCandidateKeys(entries, lookup.Text)
	var collations []string
	sampled := Table{Table: table, Notes: table.NewNotes()}
	err := withReader(ctx, new(conn.Pool), sampled, func(ctx context.Context, reader conn.TableReader) error {
		collations = reader.AccentBlindCollations(ctx)
		return reader.Sample(ctx, candidates.addValue)
	})
	if ctx.Err() != nil {
		return KeySample{}, context.Cause(ctx)
	}

	sample := KeySample{Keys: candidates.keys(), IgnoresAccents: len(collations) > 0}
	if err != nil {
		sample.Remarks = append(sample.Remarks, fmt.Sprintf("the comparison may not notice keys that the source misses, "+
			"because the server's keys could not be listed independently: %v", err))
	}
	for _, collation := range collations {
		sample.Remarks = append(sample.Remarks, fmt.Sprintf("the collation %s ignores accents: Postfix finds jose@example.com when it "+
			"looks up josé@example.com, and the reverse, whereas a raft table finds only the stored spelling", collation))
	}
	return sample, nil
}

// composesAddress matches a query that splits the key, or that assembles an address.
var composesAddress = regexp.MustCompile(`%[udUD1-9]|@`)

// candidateKeys turns values from a server into a bounded sample of the keys that a dump lacks.
type candidateKeys struct {
	composes bool // the values may be only parts of keys

	seed  maphash.Seed
	known map[uint64]bool // hashes of the keys in the reading, and of those that were offered to a reservoir

	stored     *reservoir
	localParts *reservoir
	domains    *reservoir
}

func newCandidateKeys(reading dict.Content, query string) *candidateKeys {
	c := &candidateKeys{
		composes:   composesAddress.MatchString(query),
		seed:       maphash.MakeSeed(),
		known:      map[uint64]bool{},
		stored:     newReservoir(maxStoredKeys),
		localParts: newReservoir(maxLocalParts),
		domains:    newReservoir(maxDomains),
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

	local, domain := mailaddr.Split(value)
	if domain == "" && strings.Contains(local, ".") {
		domain = local // It could be either.
	}
	c.offer(c.localParts, "local part ", local)
	c.offer(c.domains, "domain ", domain)
}

// offer adds a text to a reservoir, unless it is empty or already known in the given namespace.
func (c *candidateKeys) offer(to *reservoir, namespace, text string) {
	hash := maphash.String(c.seed, namespace+text)
	if text != "" && !c.known[hash] {
		c.known[hash] = true
		to.add(text)
	}
}

func (c *candidateKeys) keys() []string {
	composed := newReservoir(maxComposedKeys)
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

// A reservoir keeps a limited number of the items added to it, each with the same probability.
type reservoir struct {
	limit  int
	added  int
	items  []string
	random *rand.Rand
}

// newReservoir returns a reservoir with a fixed seed, so that repeating a check gives the same result.
func newReservoir(limit int) *reservoir {
	return &reservoir{limit: limit, random: rand.New(rand.NewPCG(1, 1))}
}

func (s *reservoir) add(item string) {
	s.added++
	if len(s.items) < s.limit {
		s.items = append(s.items, item)
		return
	}
	if index := s.random.IntN(s.added); index < s.limit {
		s.items[index] = item
	}
}
