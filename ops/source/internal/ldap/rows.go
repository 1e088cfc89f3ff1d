package ldap

// A fallback copy looks a key up again when the rows behind its answer change. A directory has no tables, so this file presents two lists of
// entries as such. For this file of Postfix:
//
//	query_filter = (|(mail=%s)(mailAlias=%s))
//	special_result_attribute = member
//
// the first list has the entries with one of the key attributes, here mail and mailAlias. The second has the entries that can add a value
// to a group. cells.go turns an entry into a row.
//
// The reader reads each table once for all copies that name it. So the name of a list spells out all that selects its entries, and two
// copies share a list only if they select the same. Only membersPrefix is ever read back from a name.
//
// A key is hidden if the account may search for it, but cannot read it.

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/copyfill"
	"postraft/ops/source/internal/queryshape"
)

// membersPrefix begins the name of the list with the possible members of groups.
const membersPrefix = "members of "

const keysAreHidden = "bind_dn may search for names that it may not read"

// A rowFunc takes the cells of one entry, each with the index of its column.
type rowFunc = func(cells iter.Seq2[int, []byte]) error

// Plan implements conn.TableReader.
func (c *client) Plan(ctx context.Context, shape queryshape.Shape) (queryshape.Plan, error) {
	stop := c.closeOnCancel(ctx)
	defer stop()
	schema, err := c.readSchema()
	if err != nil {
		return queryshape.Plan{}, err
	}

	all := c.allEntries(shape)
	attributes := resultAttributesOf(c.file)
	entryListName := fmt.Sprint(all.base, all.scope, all.filter, keyAttributes(shape), c.file.Get("dereference"))
	directory := queryshape.Directory{
		EntriesTable:     entryListName,
		MemberAttributes: attributes.special,
		FollowsAliases:   dereferenceOf(c.file) != goldap.NeverDerefAliases,
		Schema:           schema,
	}
	directory.HidesAttributes, err = c.hidesAny(all, shape.TestedAttributes())
	if err != nil {
		return queryshape.Plan{}, err
	}
	if len(attributes.special) > 0 {
		directory.MembersTable = memberListName(all.base, attributes)
	}
	return shape.PlanLDAP(directory), nil
}

// hidesAny reports whether the account may search for one of some attributes, but may not read it.
func (c *client) hidesAny(all search, attributes []string) (bool, error) {
	for _, attribute := range attributes {
		_, isHidden, err := c.typesOf(all, attribute)
		if isHidden || err != nil {
			return isHidden, err
		}
	}
	return false, nil
}

// memberListName returns the name of the table that lists the entries which can be members of a group.
func memberListName(base string, attributes resultAttributes) string {
	return fmt.Sprint(membersPrefix, base, attributes.all())
}

func isMemberList(table conn.ServerTable) bool {
	return strings.HasPrefix(table.Name, membersPrefix)
}

// HasPatterns implements conn.TableReader. The patterns of a filter are in its own text, and never in the entries.
func (c *client) HasPatterns(context.Context, copyfill.Query, map[string]*copyfill.Rows) (bool, error) {
	return false, nil
}

// keyAttributes returns the attributes that the filter compares with the key, sorted.
func keyAttributes(shape queryshape.Shape) []string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(shape.Columns)) {
		isComparedWithKey := shape.Columns[name]&queryshape.Name != 0
		if isComparedWithKey && name != queryshape.DNValuesColumn {
			names = append(names, name)
		}
	}
	return names
}

// allEntries returns the search for all entries that some key may find, without attributes.
func (c *client) allEntries(shape queryshape.Shape) search {
	base, baseContainsKey := constantBase(c.file)
	all := search{base: base, scope: scopeOf(c.file), filter: anyEntry}
	if baseContainsKey { // For ou=users,dc=%d,o=mail, an entry may be anywhere below o=mail.
		all.scope = goldap.ScopeWholeSubtree
	} else if shape.RequiresKeyAttribute() {
		all.filter = anyPresentFilter(keyAttributes(shape))
	}
	return all
}

// anyPresentFilter returns a filter such as (|(mail=*)(uid=*)), which matches the entries that have any of some attributes.
func anyPresentFilter(attributes []string) string {
	return "(|(" + strings.Join(attributes, "=*)(") + "=*))"
}

// ReadRows implements conn.TableReader.
func (c *client) ReadRows(ctx context.Context, table conn.ServerTable, add rowFunc) (whyHidden string, err error) {
	stop := c.closeOnCancel(ctx)
	defer stop()

	query := c.allEntries(table.Shape)
	for _, column := range table.Columns {
		if column != queryshape.DNColumn && column != queryshape.DNValuesColumn {
			query.attributes = append(query.attributes, column)
		}
	}
	query.attributes = append(query.attributes, "objectClass") // An empty list would ask for all attributes.

	layout := newEntryLayout(table.Columns)
	if isMemberList(table) {
		return "", c.readMembers(query, layout, add)
	}
	return c.readKeyedEntries(query, layout, keyAttributes(table.Shape), add)
}

// readKeyedEntries lists the entries that a key may find.
func (c *client) readKeyedEntries(query search, layout entryLayout, keyAttributes []string, add rowFunc) (whyHidden string, err error) {
	for _, attribute := range keyAttributes {
		types, isHidden, err := c.typesOf(query, attribute)
		if err != nil {
			return "", fmt.Errorf("read the attribute %s: %w", attribute, err)
		}
		if isHidden {
			whyHidden = keysAreHidden
		}
		layout.addKeyAttribute(attribute, types)
	}

	err = c.scan(query, keyAttributes, func(entry *goldap.Entry) error {
		// An entry that has matched (mail=*) and comes without that attribute has a key that we cannot see.
		if query.filter != anyEntry && !layout.hasKeyAttribute(entry) {
			whyHidden = keysAreHidden
		}
		return add(layout.cellsOf(entry))
	})
	if errors.Is(err, errIncomplete) {
		return "the server does not list all entries; " + limitAdvice, nil
	}
	return whyHidden, err
}

// typesOf returns the types under which the server returns an attribute, such as "mail" for its synonym rfc822Mailbox. isHidden says that an
// entry has the attribute, but that the server does not return it.
func (c *client) typesOf(all search, attribute string) (types []string, isHidden bool, err error) {
	query := all.and(prefixFilter(attribute, ""))
	query.attributes = []string{attribute}
	query.sizeLimit = 1
	// Only types that were found are remembered. An attribute that is hidden or unused is asked about again, because that may change.
	cacheKey := fmt.Sprint(query)
	if known := c.session.returnedTypes[cacheKey]; known != nil {
		return known, false, nil
	}

	// One entry is enough, so "size limit exceeded" is expected. An error counts only if it comes without a result.
	result, err := c.find(query)
	if result == nil {
		return nil, false, err
	}
	for _, entry := range result.Entries {
		for _, returned := range entry.Attributes {
			types = append(types, attributeType(returned))
		}
	}
	c.session.returnedTypes[cacheKey] = types
	return types, len(result.Entries) > 0 && len(types) == 0, nil
}
