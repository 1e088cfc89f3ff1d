package source

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"postraft/dict/internal/probing"
	"postraft/dict/internal/queryshape"
)

// This file reads an LDAP table for a fallback copy. Postfix's settings describe only the search for one key, for example:
//
//	query_filter = (|(mail=%s)(mailAlternateAddress=%s))
//
// The copy is filled in two steps. Rows lists the values of the key attributes, here mail and mailAlternateAddress. Package probing calls
// these values names, and derives candidate keys from them. Then values makes Postfix's own search for each candidate.
//
// A doubt is a reason why Rows may have missed names. It marks the copy as incomplete.

// An ldapTable implements serverTable for a directory. It serves one round.
type ldapTable struct {
	conn  *ldapConn
	shape queryshape.Shape
}

// keyAttributes returns the attributes that the filter compares with the key.
func (t *ldapTable) keyAttributes() []string {
	names := slices.Sorted(maps.Keys(t.shape.Columns))
	return slices.DeleteFunc(names, func(name string) bool { return t.shape.Columns[name]&queryshape.Name == 0 })
}

// allEntries returns the search for the entries that can have a key. If search_base contains a part of the key, dnHasNames is true: the
// DNs of the entries must then be read for names too.
func (t *ldapTable) allEntries() (query ldapQuery, dnHasNames bool) {
	base, dnHasNames := constantBase(t.conn.file.settings["search_base"])
	query = ldapQuery{base: base, scope: t.conn.file.ldapScope(), filter: anyEntry}
	if dnHasNames {
		query.scope = ldap.ScopeWholeSubtree
	} else if attributes := t.keyAttributes(); len(attributes) > 0 {
		query.filter = anyPresentFilter(attributes)
	}

	query.attributes = append(t.keyAttributes(), "objectClass") // An empty list would ask for all attributes.
	if !t.shape.HasSecretValues {
		query.attributes = slices.AppendSeq(query.attributes, maps.Keys(t.shape.Columns))
	}
	return query, dnHasNames
}

// constantBase returns the part of a search_base after its last placeholder: "o=mail" for "ou=users,dc=%d,o=mail".
func constantBase(searchBase string) (base string, hasPlaceholder bool) {
	base = searchBase
	masked := strings.ReplaceAll(searchBase, "%%", "__") // A literal percent sign is no placeholder. The offsets stay the same.
	last := strings.LastIndexByte(masked, '%')
	hasPlaceholder = last >= 0
	if hasPlaceholder {
		_, base, _ = strings.Cut(searchBase[last:], ",")
	}
	return strings.ReplaceAll(base, "%%", "%"), hasPlaceholder
}

// anyPresentFilter returns a filter such as (|(mail=*)(uid=*)), which matches the entries that have any of some attributes.
func anyPresentFilter(attributes []string) string {
	return "(|(" + strings.Join(attributes, "=*)(") + "=*))"
}

// Rows implements serverTable. It calls visit with the attribute values of each entry.
func (t *ldapTable) Rows(visit func([]probing.Cell) error) (doubt string, err error) {
	query, dnHasNames := t.allEntries()
	keyAttributes := t.keyAttributes()
	isKeyAttribute := map[string]bool{} // by attribute type, including synonyms
	for _, attribute := range keyAttributes {
		returned, isHidden, err := t.returnedTypes(query, attribute)
		if err != nil {
			return "", fmt.Errorf("read the attribute %s: %w", attribute, err)
		}
		if isHidden {
			doubt = hiddenNamesDoubt
		}
		for _, name := range append(returned, attribute) {
			isKeyAttribute[name] = true
		}
	}

	err = t.conn.scan(query, keyAttributes, func(entry *ldap.Entry) error {
		cells := t.cellsOf(entry, isKeyAttribute)
		hasNames := slices.ContainsFunc(cells, func(cell probing.Cell) bool { return cell.HasNames })
		if dnHasNames {
			cells = append(cells, cellsOfDN(entry.DN)...)
		} else if !hasNames && len(keyAttributes) > 0 {
			doubt = hiddenNamesDoubt
		}
		return visit(cells)
	})
	if errors.Is(err, errIncomplete) {
		return "the server does not list all entries; " + limitAdvice, nil
	}
	if err != nil {
		return "", fmt.Errorf("read the names: %w", err)
	}
	return doubt, nil
}

const hiddenNamesDoubt = "bind_dn may search for names that it may not read"

// cellsOf returns the values of an entry. An attribute that was not requested is a subtype of one that was, so it may have names too.
func (t *ldapTable) cellsOf(entry *ldap.Entry, isKeyAttribute map[string]bool) []probing.Cell {
	var cells []probing.Cell
	for _, attribute := range entry.Attributes {
		name := attributeType(attribute)
		_, isRequested := t.shape.Columns[name]
		hasNames := isKeyAttribute[name] || !isRequested && name != "objectclass" && !queryshape.IsSecret(name)
		for _, value := range attribute.ByteValues {
			cells = append(cells, probing.Cell{Column: name, Value: value, HasNames: hasNames})
		}
	}
	return cells
}

// cellsOfDN returns the values in a DN.
func cellsOfDN(text string) []probing.Cell {
	dn, err := ldap.ParseDN(text)
	if err != nil {
		return nil // No search can have such a base.
	}
	var cells []probing.Cell
	for _, rdn := range dn.RDNs {
		for _, part := range rdn.Attributes {
			cells = append(cells, probing.Cell{Column: "dn " + part.Type, Value: []byte(part.Value), HasNames: true})
		}
	}
	return cells
}

// returnedTypes returns the types under which the server returns an attribute, such as "mail" for its synonym rfc822Mailbox. isHidden says
// that an entry has the attribute, but that the server does not return it.
func (t *ldapTable) returnedTypes(all ldapQuery, attribute string) (types []string, isHidden bool, err error) {
	query := all.and(prefixFilter(attribute, ""))
	query.attributes = []string{attribute}
	query.sizeLimit = 1
	result, err := t.conn.search(query)
	// One entry is enough, so "size limit exceeded" is expected. An error counts only if it comes without a result.
	if result == nil {
		return nil, false, err
	}
	for _, entry := range result.Entries {
		for _, returned := range entry.Attributes {
			types = append(types, attributeType(returned))
		}
	}
	return types, len(result.Entries) > 0 && len(types) == 0, nil
}

// attributeType returns the name of an attribute in lower case, without options.
func attributeType(attribute *ldap.EntryAttribute) string {
	name, _, _ := strings.Cut(strings.ToLower(attribute.Name), ";")
	return name
}

// values implements serverTable. It expands groups, as Postfix does for special_result_attribute.
func (t *ldapTable) values(key string) ([]string, error) {
	entries, err := t.search(key)
	if err != nil {
		return nil, err
	}
	attributes := t.conn.file.resultAttributes()
	groups := newGroupExpander(t.conn, attributes)
	var values []string
	for _, entry := range entries {
		members, err := groups.values(attributes.resultOf(entry))
		if err != nil {
			return nil, err
		}
		for _, member := range members {
			values = append(values, string(member))
		}
	}
	// The expansion has produced other values than Postfix would get, so the copy must not store them.
	if groups.hasDeviated.Load() {
		return nil, errKeyFails
	}
	return values, nil
}

// search makes Postfix's search for a key.
func (t *ldapTable) search(key string) ([]*ldap.Entry, error) {
	f := t.conn.file
	filter, err := expandQuoted(strictFilter(f.queryFilter()), key, key, ldap.EscapeFilter)
	if err != nil || filter == nil {
		return nil, err // Postfix does not ask for a key that lacks a part.
	}
	base, err := expandQuoted(f.settings["search_base"], key, key, ldap.EscapeDN)
	if err != nil || base == nil && f.settings["search_base"] != "" {
		return nil, err
	}
	query := ldapQuery{base: string(base), scope: f.ldapScope(), filter: string(filter), attributes: f.resultAttributes().all()}
	query.sizeLimit, _ = strconv.Atoi(cmp.Or(f.settings["size_limit"], f.settings["expansion_limit"])) // The default is no limit.

	result, err := t.conn.search(query)
	baseHasKey := keyPlaceholder.MatchString(f.settings["search_base"])
	switch {
	case baseHasKey && ldap.IsErrorWithCode(err, ldap.LDAPResultNoSuchObject):
		return nil, nil
	case isServerLimit(err), baseHasKey && ldap.IsErrorWithCode(err, ldap.LDAPResultInvalidDNSyntax):
		return nil, errKeyFails
	case err != nil:
		return nil, fmt.Errorf("look up a key: %w", err)
	case len(result.Referrals) > 0 && f.isYes("chase_referrals"):
		return nil, errKeyFails // Postfix may find more on the other server.
	}
	return result.Entries, nil
}
