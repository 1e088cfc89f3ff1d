package ldap

// For a challenge (package copyfill), this file presents the search base as a table, whose columns are the attributes that Postfix's
// settings name. No other attribute is requested, because its values would become keys, which the server may log.

import (
	"context"
	"regexp"
	"slices"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/tablecf"
)

var (
	// attributeInFilter matches the start of a condition, such as "(mail=".
	attributeInFilter = regexp.MustCompile(`\(\s*(\w[\w.;-]*)\s*[:~<>=]`)

	// attributeInBase matches a component of a search base that has a placeholder, such as "o=%d".
	attributeInBase = regexp.MustCompile(`(\w[\w.-]*)\s*=[^,]*%`)
)

// namedAttributes returns the attributes that the filter, the search base and the result settings name. They are sorted, and in lower case.
func namedAttributes(file *tablecf.File) []string {
	names := resultAttributesOf(file).all()
	inFilter := attributeInFilter.FindAllStringSubmatch(queryFilter(file), -1)
	inBase := attributeInBase.FindAllStringSubmatch(file.Get("search_base"), -1)
	for _, match := range slices.Concat(inFilter, inBase) {
		names = append(names, match[1])
	}
	for i, name := range names {
		names[i] = strings.ToLower(name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// NamedTables implements conn.TableReader.
func (c *client) NamedTables(context.Context) ([]conn.NamedTable, error) {
	base, _ := constantBase(c.file)
	attributes := slices.DeleteFunc(namedAttributes(c.file), hasNoAddresses)
	return []conn.NamedTable{{Name: base, Columns: attributes}}, nil
}

// hasNoAddresses reports whether an attribute is useless for a sample. A server takes "*" and "+" for all attributes.
func hasNoAddresses(attribute string) bool {
	return slices.Contains([]string{"*", "+", "objectclass", "jpegphoto", "thumbnailphoto", "photo"}, attribute)
}

// FirstRows implements conn.TableReader. A row has the first values of each attribute.
func (c *client) FirstRows(ctx context.Context, table conn.NamedTable, limit int) ([][]string, error) {
	stop := c.closeOnCancel(ctx)
	defer stop()

	query := c.entriesWith(table.Columns)
	query.sizeLimit = limit
	result, err := c.send(query)
	if err != nil && !isServerLimit(err) {
		return nil, err
	}

	const maxValues = 3
	var rows [][]string
	for _, entry := range result.Entries {
		var row []string
		for _, attribute := range entry.Attributes {
			if !queryshape.IsSecret(attribute.Name) { // The server also returns the subtypes of a requested attribute.
				row = append(row, attribute.Values[:min(len(attribute.Values), maxValues)]...)
			}
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// entriesWith returns the search for some attributes, in all entries that have one of them and that a lookup can reach.
func (c *client) entriesWith(attributes []string) search {
	base, hasKey := constantBase(c.file)
	query := search{base: base, scope: scopeOf(c.file), filter: anyPresentFilter(attributes), attributes: attributes}
	if hasKey { // For ou=users,dc=%d,o=mail, an entry may be anywhere below o=mail.
		query.scope = goldap.ScopeWholeSubtree
	}
	return query
}
