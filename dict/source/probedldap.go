package source

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"postraft/dict/internal/database/copyfill"
	"postraft/dict/internal/database/queryshape"
)

// This file reads an LDAP table for a fallback copy. Postfix's settings describe only the search for one key, for example:
//
//	query_filter = (|(mail=%s)(mailAlternateAddress=%s))
//
// readRows lists the entries that have one of the key attributes, here mail and mailAlternateAddress, as if they were the rows of a table.
// values makes Postfix's own search for one key.

// membersPrefix begins the name of the table that has the possible members of groups.
const membersPrefix = "members of "

const hiddenNamesDoubt = "bind_dn may search for names that it may not read"

// An ldapTable implements serverTable for a directory.
type ldapTable struct {
	conn  *ldapConn
	shape queryshape.Shape
	state *fallbackState
}

// keyAttributes returns the attributes that the filter compares with the key.
func (t *ldapTable) keyAttributes() []string {
	return slices.DeleteFunc(sortedKeys(t.shape.Columns), func(name string) bool {
		return t.shape.Columns[name]&queryshape.Name == 0 || name == queryshape.DNValuesColumn
	})
}

// allEntries returns the search for the entries that a key can find, without its attributes.
func (t *ldapTable) allEntries() ldapQuery {
	base, hasKey := constantBase(t.conn.file.settings["search_base"])
	query := ldapQuery{base: base, scope: t.conn.file.ldapScope(), filter: anyEntry}
	if hasKey {
		query.scope = ldap.ScopeWholeSubtree
	} else if t.shape.RequiresKeyAttribute() {
		query.filter = anyPresentFilter(t.keyAttributes())
	}
	return query
}

// plan implements serverTable. The name of a table has all that selects its entries, so copies share it only if they select the same.
func (t *ldapTable) plan() (queryshape.Plan, error) {
	f := t.conn.file
	query := t.allEntries()
	tables := queryshape.LDAPTables{
		Entries:          fmt.Sprint(query.base, query.scope, query.filter, t.keyAttributes(), f.settings["dereference"]),
		MemberAttributes: f.resultAttributes().special,
	}
	if len(tables.MemberAttributes) > 0 {
		tables.Members = fmt.Sprint(membersPrefix, query.base, f.resultAttributes().all())
	}
	return t.shape.PlanLDAP(tables), nil
}

// patternDoubt implements serverTable. The patterns of a filter are in its text, so its shape has that doubt already.
func (t *ldapTable) patternDoubt(queryshape.Plan, map[string]*copyfill.Rows) (string, error) {
	return "", nil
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

// readRows implements serverTable.
func (t *ldapTable) readRows(table string, columns []string, add func(iter.Seq2[int, []byte]) error) (doubt string, err error) {
	query := t.allEntries()
	query.attributes = slices.DeleteFunc(slices.Clone(columns), func(name string) bool { return strings.HasPrefix(name, "(") })
	query.attributes = append(query.attributes, "objectClass") // An empty list would ask for all attributes.
	layout := newEntryLayout(columns)
	if strings.HasPrefix(table, membersPrefix) {
		return "", t.readMembers(query, layout, add)
	}

	keyAttributes := t.keyAttributes()
	for _, attribute := range keyAttributes {
		types, isHidden, err := t.returnedTypes(query, attribute)
		if err != nil {
			return "", fmt.Errorf("read the attribute %s: %w", attribute, err)
		}
		if isHidden {
			doubt = hiddenNamesDoubt
		}
		layout.addKeyAttribute(attribute, types)
	}

	err = t.conn.scan(query, keyAttributes, func(entry *ldap.Entry) error {
		if query.filter != anyEntry && !layout.hasKeyAttribute(entry) {
			doubt = hiddenNamesDoubt
		}
		return add(layout.cellsOf(entry))
	})
	if errors.Is(err, errIncomplete) {
		return "the server does not list all entries; " + limitAdvice, nil
	}
	return doubt, err
}

// readMembers lists the entries that can add a value to a group. If the server limits that list, the renewal finds the other changes.
func (t *ldapTable) readMembers(query ldapQuery, layout entryLayout, add func(iter.Seq2[int, []byte]) error) error {
	query.scope = ldap.ScopeWholeSubtree
	query.filter = anyPresentFilter(t.conn.file.resultAttributes().all())
	err := t.conn.scan(query, nil, func(entry *ldap.Entry) error { return add(layout.cellsOf(entry)) })
	if errors.Is(err, errIncomplete) || isServerLimit(err) {
		return nil
	}
	return err
}

// returnedTypes returns the types under which the server returns an attribute, such as "mail" for its synonym rfc822Mailbox. isHidden says
// that an entry has the attribute, but that the server does not return it.
func (t *ldapTable) returnedTypes(all ldapQuery, attribute string) (types []string, isHidden bool, err error) {
	if known := t.state.ldapTypes[attribute]; known != nil {
		return known, false, nil
	}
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
	t.state.ldapTypes[attribute] = types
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
	baseHasKey := queryshape.HasKey(f.settings["search_base"])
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
