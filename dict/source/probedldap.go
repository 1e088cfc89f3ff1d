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

// allEntries returns the search for the entries that can have a key. If the base depends on the key, the search starts at the part that
// does not, and the DNs have names too.
func (t *ldapTable) allEntries() (query ldapQuery, dnHasNames bool) {
	query = ldapQuery{base: t.conn.file.settings["search_base"], scope: t.conn.file.ldapScope(), filter: anyEntry}
	if at := strings.LastIndexByte(strings.ReplaceAll(query.base, "%%", "__"), '%'); at >= 0 {
		_, query.base, _ = strings.Cut(query.base[at:], ",")
		query.scope = ldap.ScopeWholeSubtree
		dnHasNames = true
	} else if keys := t.keyAttributes(); len(keys) > 0 {
		query.filter = "(|(" + strings.Join(keys, "=*)(") + "=*))"
	}
	query.base = strings.ReplaceAll(query.base, "%%", "%")

	query.attributes = append(t.keyAttributes(), "objectClass") // An empty list would ask for all attributes.
	if !t.shape.HasSecretValues {
		query.attributes = slices.AppendSeq(query.attributes, maps.Keys(t.shape.Columns))
	}
	return query, dnHasNames
}

// Rows implements serverTable.
func (t *ldapTable) Rows(visit func([]probing.Cell) error) (doubt string, err error) {
	query, dnHasNames := t.allEntries()
	keyAttributes := t.keyAttributes()
	holdsNames := map[string]bool{} // by the name under which the server returns an attribute
	for _, attribute := range keyAttributes {
		returned, isHidden, err := t.returnedNames(query, attribute)
		if err != nil {
			return "", fmt.Errorf("read the attribute %s: %w", attribute, err)
		}
		if isHidden {
			doubt = hiddenNamesDoubt
		}
		for _, name := range append(returned, attribute) {
			holdsNames[name] = true
		}
	}

	err = t.conn.scan(query, keyAttributes, func(entry *ldap.Entry) error {
		cells := t.cellsOf(entry, holdsNames)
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
func (t *ldapTable) cellsOf(entry *ldap.Entry, holdsNames map[string]bool) []probing.Cell {
	var cells []probing.Cell
	for _, attribute := range entry.Attributes {
		name := attributeType(attribute)
		_, isRequested := t.shape.Columns[name]
		hasNames := holdsNames[name] || !isRequested && name != "objectclass" && !queryshape.IsSecret(name)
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

// returnedNames returns the names under which the server returns an attribute, which may be a synonym. isHidden says that an entry has the
// attribute, but that the server does not return it.
func (t *ldapTable) returnedNames(all ldapQuery, attribute string) (names []string, isHidden bool, err error) {
	query := all.and(prefixFilter(attribute, ""))
	query.attributes = []string{attribute}
	query.sizeLimit = 1
	result, err := t.conn.search(query)
	if result == nil {
		return nil, false, err
	}
	for _, entry := range result.Entries {
		for _, returned := range entry.Attributes {
			names = append(names, attributeType(returned))
		}
	}
	return names, len(result.Entries) > 0 && len(names) == 0, nil
}

// attributeType returns the name of an attribute in lower case, without options.
func attributeType(attribute *ldap.EntryAttribute) string {
	name, _, _ := strings.Cut(strings.ToLower(attribute.Name), ";")
	return name
}

// values implements serverTable.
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
