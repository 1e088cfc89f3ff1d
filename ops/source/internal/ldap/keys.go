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

	"postraft/dict"
	"postraft/ops/source/internal/dberr"
)

// A keyFinder inverts a lookup: it finds the keys for which Postfix's search would return an entry. Use it in this order: newKeyFinder,
// readOptionalFilters, keysOf for each entry that the search allEntries finds, and checkComplete.
type keyFinder struct {
	client          *client
	filter          *filter
	conditions      []keyCondition // those parts of the filter that contain the key, such as (mail=%s)
	attributes      []string       // of the conditions, each once
	allEntries      search         // finds all entries that can have a key, with these attributes
	usesQueryFilter bool           // the filter is Postfix's query_filter, and not made of dump_filter and key_attribute

	dnsByOptionalFilter map[*filter]map[string]bool // the entries that meet each filter; see readOptionalFilters
	seen                keyCensus
}

// A keyCensus counts what keysOf has seen, for checkComplete.
type keyCensus struct {
	entries        int
	entriesWithKey int
	attributes     map[string]bool // those for which some entry has had a value
}

// newKeyFinder prepares the search that the client's file describes, either with dump_filter and key_attribute or with query_filter. It
// does not contact the server.
func newKeyFinder(client *client) (*keyFinder, error) {
	file := client.file
	k := &keyFinder{
		client:              client,
		usesQueryFilter:     file.Get("dump_filter") == "",
		dnsByOptionalFilter: map[*filter]map[string]bool{},
		seen:                keyCensus{attributes: map[string]bool{}},
	}
	k.allEntries.base = strings.ReplaceAll(file.Get("search_base"), "%%", "%")
	k.allEntries.scope = scopeOf(file)

	if k.usesQueryFilter {
		parsed, err := parseQueryFilter(file.Get("query_filter"))
		if err != nil {
			return nil, err
		}
		k.filter = parsed
		k.allEntries.filter = parsed.forAllKeys()
	} else {
		k.allEntries.filter = strictFilter(file.Get("dump_filter"))
		k.filter = dumpFilter(k.allEntries.filter, file.Words("key_attribute"), file.Get("key_prefix"))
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
	k.allEntries.attributes = k.attributes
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
		err := k.client.scan(k.allEntries.and(optional.text), k.attributes, func(entry *goldap.Entry) error {
			dns[entry.DN] = true
			return nil
		})
		if err != nil {
			return err
		}
		k.dnsByOptionalFilter[optional] = dns
	}
	return nil
}

// keysOf returns the distinct, folded keys of an entry that the search allEntries has found. It also counts the entry in k.seen, and
// passes each key to noteSpelling before it is folded.
func (k *keyFinder) keysOf(entry *goldap.Entry, noteSpelling func(key []byte)) ([]string, error) {
	conditionsMet := map[string][]keyCondition{} // by key
	hasValues := false
	for _, condition := range k.conditions {
		values, err := k.client.filterValues(entry, condition.attribute)
		if err != nil {
			return nil, err
		}
		if len(values) > 0 {
			hasValues = true
			k.seen.attributes[condition.attribute] = true
		}
		for _, value := range values {
			if spelling, ok := condition.keyIn(value); ok {
				noteSpelling(spelling)
				key := string(dict.Fold(spelling))
				conditionsMet[key] = append(conditionsMet[key], condition)
			}
		}
	}
	if k.usesQueryFilter && !hasValues {
		k.client.notes.Notice("query_filter finds entries whose keys bind_dn may not read, so these keys are missing")
	}

	entryMeets := func(fixed *filter) bool {
		dns, isOptional := k.dnsByOptionalFilter[fixed]
		return !isOptional || dns[entry.DN]
	}
	var keys []string
	for key, met := range conditionsMet {
		entryHasKey := func(condition keyCondition) bool { return slices.Contains(met, condition) }
		if k.filter.matches(entryHasKey, entryMeets) {
			keys = append(keys, key)
		}
	}

	k.seen.entries++
	if len(keys) > 0 {
		k.seen.entriesWithKey++
	}
	return keys, nil
}

// checkComplete returns an error if the entries that keysOf has seen suggest that keys are missing. An incomplete table would
// bounce mail that Postfix accepts.
func (k *keyFinder) checkComplete() error {
	for _, attribute := range k.attributes {
		if k.seen.attributes[attribute] {
			continue
		}
		query := k.allEntries.and(prefixFilter(attribute, ""))
		query.attributes = []string{attribute}
		query.sizeLimit = 1
		result, err := k.client.find(query)
		if result == nil {
			return err
		}
		if len(result.Entries) > 0 {
			return fmt.Errorf("%w: bind_dn may search for attribute %s, but may not read it: grant read access", dberr.ErrConfig, attribute)
		}
	}

	if !k.usesQueryFilter && k.seen.entries > 0 && k.seen.entriesWithKey == 0 {
		return fmt.Errorf("%w: dump_filter finds %d entries, but none of them has a key in %s: correct key_attribute or key_prefix",
			dberr.ErrConfig, k.seen.entries, strings.Join(k.attributes, " or "))
	}
	return nil
}
