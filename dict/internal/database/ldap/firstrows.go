package ldap

// A fallback copy infers that the server finds nothing for most keys. To test that, the reader needs keys that do not depend on what it has
// understood of the filter. This file presents the search base, and the subtree around it, as tables whose columns are all attributes.

import (
	"context"
	"slices"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/dict/internal/database/conn"
	"postraft/dict/internal/database/queryshape"
)

// maxExaminedEntries is the number of entries whose attributes ListTables collects.
const maxExaminedEntries = 100

// ListTables implements conn.TableReader. It asks only for the names of the attributes, so that no password is transferred.
func (r *reader) ListTables(ctx context.Context, _ queryshape.Shape) ([]conn.ListedTable, error) {
	stop := r.closeOnCancel(ctx)
	defer stop()

	base, _ := constantBase(r.file)
	tables := []conn.ListedTable{{Name: base, IsMentioned: true}}
	if parent := parentOf(normalDN(base)); parent != "" {
		tables = append(tables, conn.ListedTable{Name: parent})
	}
	for i, table := range tables {
		entries, err := r.firstEntries(search{base: table.Name, sizeLimit: maxExaminedEntries, wantsOnlyNames: true})
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			for _, attribute := range entry.Attributes {
				name := attributeType(attribute)
				if !slices.Contains(tables[i].Columns, name) && !isBulky(name) {
					tables[i].Columns = append(tables[i].Columns, name)
				}
			}
		}
	}
	return tables, nil
}

// isBulky reports whether an attribute usually has large values without addresses.
func isBulky(attribute string) bool {
	return slices.Contains([]string{"objectclass", "jpegphoto", "thumbnailphoto", "photo", "usercertificate"}, attribute)
}

// FirstRows implements conn.TableReader. A row has the first values of each attribute.
func (r *reader) FirstRows(ctx context.Context, table conn.ListedTable, limit int) ([][]string, error) {
	stop := r.closeOnCancel(ctx)
	defer stop()

	const maxValues = 3
	entries, err := r.firstEntries(search{base: table.Name, sizeLimit: limit, attributes: table.Columns})
	var rows [][]string
	for _, entry := range entries {
		var row []string
		for _, attribute := range entry.Attributes {
			if slices.Contains(table.Columns, attributeType(attribute)) { // A subtype of a requested attribute may be a secret.
				row = append(row, attribute.Values[:min(len(attribute.Values), maxValues)]...)
			}
		}
		rows = append(rows, row)
	}
	return rows, err
}

// firstEntries returns any entries below the base of a search, up to its limit.
func (r *reader) firstEntries(query search) ([]*goldap.Entry, error) {
	query.scope = goldap.ScopeWholeSubtree
	query.filter = anyEntry
	result, err := r.send(query)
	switch {
	case isDenied(err):
		return nil, nil
	case err != nil && !isServerLimit(err):
		return nil, err
	default:
		return result.Entries, nil
	}
}
