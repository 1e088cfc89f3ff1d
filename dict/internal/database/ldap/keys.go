package ldap

// Postfix has a key, and searches for its entries. A dump needs the reverse: it has an entry, and must know each key that would find it.
// With (&(|(mail=%s)(mailAlias=%s))(active=yes)), those are the values of mail and mailAlias, provided that the entry is active. The
// conditions on the key are evaluated here. The others, which are called fixed filters, are left to the server.

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/dict/internal/database"
)

// A keyFinder inverts a lookup: it finds the keys for which Postfix's search would return an entry.
type keyFinder struct {
	client     *client
	filter     *filter
	conditions []keyCondition
	attributes []string // of the conditions, each once
	all        search   // finds all entries that can have a key, with these attributes
	isDerived  bool     // the filter comes from query_filter, not from dump_filter and key_attribute

	meets map[*filter]map[string]bool // for each optional filter, the DNs of the entries that meet it

	entries        int
	entriesWithKey int
	attributesSeen map[string]bool
}

// newKeyFinder prepares the search that the client's file describes, either with dump_filter and key_attribute or with query_filter.
func newKeyFinder(client *client) (*keyFinder, error) {
	file := client.file
	k := &keyFinder{
		client:         client,
		isDerived:      file.Get("dump_filter") == "",
		meets:          map[*filter]map[string]bool{},
		attributesSeen: map[string]bool{},
	}
	k.all.base = strings.ReplaceAll(file.Get("search_base"), "%%", "%")
	k.all.scope = scopeOf(file)

	if k.isDerived {
		parsed, err := parseQueryFilter(file.Get("query_filter"))
		if err != nil {
			return nil, err
		}
		k.filter = parsed
		k.all.filter = parsed.forAllKeys()
	} else {
		k.all.filter = strictFilter(file.Get("dump_filter"))
		k.filter = dumpFilter(k.all.filter, file.Words("key_attribute"), file.Get("key_prefix"))
	}

	for _, leaf := range k.filter.leaves(hasKey, lacksKey) {
		k.conditions = append(k.conditions, leaf.key)
		if !slices.Contains(k.attributes, leaf.key.attribute) {
			k.attributes = append(k.attributes, leaf.key.attribute)
		}
	}
	if len(k.attributes) == 0 {
		return nil, errors.New("dump_filter needs key_attribute, which names the attributes that have the keys")
	}
	k.all.attributes = k.attributes

	if err := k.readOptionalFilters(); err != nil {
		return nil, err
	}
	return k, nil
}

// dumpFilter returns the filter that is equivalent to the settings dump_filter, key_attribute and key_prefix.
func dumpFilter(text string, attributes []string, prefix string) *filter {
	anyKey := &filter{kind: anyOf}
	for _, attribute := range attributes {
		anyKey.children = append(anyKey.children, &filter{kind: hasKey, key: keyCondition{attribute: attribute, prefix: prefix}})
	}
	return &filter{kind: allOf, children: []*filter{{kind: fixedFilter, text: text}, anyKey}}
}

// readOptionalFilters lets the server evaluate the fixed filters that apply to only some of the conditions, such as the two
// object classes in (|(&(objectClass=user)(mail=%s))(&(objectClass=list)(listAlias=%s))).
func (k *keyFinder) readOptionalFilters() error {
	for _, optional := range k.filter.optionalFilters() {
		dns := map[string]bool{}
		err := k.client.scan(k.all.and(optional.text), k.attributes, func(entry *goldap.Entry) error {
			dns[entry.DN] = true
			return nil
		})
		if err != nil {
			return err
		}
		k.meets[optional] = dns
	}
	return nil
}

// keysOf returns the distinct, folded keys of an entry that the query k.all has found.
func (k *keyFinder) keysOf(entry *goldap.Entry) ([]string, error) {
	conditionsMet := map[string][]keyCondition{} // by key
	hasValues := false
	for _, condition := range k.conditions {
		values, err := k.client.filterValues(entry, condition.attribute)
		if err != nil {
			return nil, err
		}
		if len(values) > 0 {
			hasValues = true
			k.attributesSeen[condition.attribute] = true
		}
		for _, value := range values {
			if key, ok := condition.keyIn(value); ok {
				conditionsMet[key] = append(conditionsMet[key], condition)
			}
		}
	}
	if k.isDerived && !hasValues {
		k.client.notes.Notice("query_filter finds entries whose keys bind_dn may not read, so these keys are missing")
	}

	entryMeets := func(fixed *filter) bool {
		dns, isOptional := k.meets[fixed]
		return !isOptional || dns[entry.DN]
	}
	var keys []string
	for key, met := range conditionsMet {
		entryHasKey := func(condition keyCondition) bool { return slices.Contains(met, condition) }
		if k.filter.matches(entryHasKey, entryMeets) {
			keys = append(keys, key)
		}
	}

	k.entries++
	if len(keys) > 0 {
		k.entriesWithKey++
	}
	return keys, nil
}

// checkComplete returns an error if the entries that keysOf has seen suggest that keys are missing. An incomplete table would
// bounce mail that Postfix accepts.
func (k *keyFinder) checkComplete() error {
	for _, attribute := range k.attributes {
		if k.attributesSeen[attribute] {
			continue
		}
		query := k.all.and(prefixFilter(attribute, ""))
		query.attributes = []string{attribute}
		query.sizeLimit = 1
		result, err := k.client.find(query)
		if result == nil {
			return err
		}
		if len(result.Entries) > 0 {
			return fmt.Errorf("%w: bind_dn may search for attribute %s, but may not read it: grant read access", database.ErrConfig, attribute)
		}
	}

	if !k.isDerived && k.entries > 0 && k.entriesWithKey == 0 {
		return fmt.Errorf("%w: dump_filter finds %d entries, but none of them has a key in %s: correct key_attribute or key_prefix",
			database.ErrConfig, k.entries, strings.Join(k.attributes, " or "))
	}
	return nil
}
