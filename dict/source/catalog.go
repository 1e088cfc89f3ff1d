package source

import (
	"fmt"
	"regexp"
	"strings"

	"postraft/dict/internal/database/queryshape"
)

// The server's catalog says which words of a query are tables and columns. It lists only the columns that the account may read, and the
// query can use no others.

// These queries return the schema, the table, the name and the type of each column. Their argument is a list of words.
const (
	mysqlColumns = `SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, DATA_TYPE FROM information_schema.COLUMNS
		WHERE TABLE_SCHEMA = %[2]s AND LOWER(TABLE_NAME) IN (%[1]s)`

	pgsqlColumns = `SELECT n.nspname, c.relname, a.attname, format_type(a.atttypid, NULL)
		FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE lower(c.relname) IN (%[1]s) AND (pg_table_is_visible(c.oid) OR lower(n.nspname) IN (%[1]s))
		AND c.relkind IN ('r', 'v', 'm', 'f', 'p') AND a.attnum > 0 AND NOT a.attisdropped
		AND has_column_privilege(c.oid, a.attnum, 'SELECT') ORDER BY 1, 2, a.attnum`
)

var numberType = regexp.MustCompile(`^(tiny|small|medium|big)?int(eger)?$|^(decimal|numeric|boolean|bit|uuid|date|datetime|timestamp.*)$`)

// readCatalog returns the tables that the query may read.
func (t *sqlTable) readCatalog() ([]queryshape.CatalogTable, error) {
	if len(t.shape.Tables) == 0 {
		return nil, nil
	}
	byName := map[string]queryshape.CatalogTable{}
	err := t.query(t.catalogQuery(), func(row [][]byte) error {
		schema, table, column, columnType := row[0], row[1], row[2], row[3]
		name := t.quoteName(schema) + "." + t.quoteName(table)
		if _, isKnown := byName[name]; !isKnown {
			byName[name] = queryshape.CatalogTable{
				Word:    strings.ToLower(string(table)),
				Quoted:  name,
				Columns: map[string]queryshape.CatalogColumn{},
			}
		}
		byName[name].Columns[strings.ToLower(string(column))] = queryshape.CatalogColumn{
			Quoted:   t.quoteName(column),
			IsNumber: numberType.Match(columnType),
		}
		return nil
	})

	var tables []queryshape.CatalogTable
	for _, name := range sortedKeys(byName) {
		tables = append(tables, byName[name])
	}
	return tables, err
}

func (t *sqlTable) catalogQuery() string {
	quote := func(word string) string { return "'" + strings.NewReplacer("'", "''", `\`, "").Replace(word) + "'" }
	var words []string
	for _, word := range t.shape.Tables {
		words = append(words, quote(word))
	}
	list := strings.Join(words, ", ")
	if t.file.kind == kindPgSQL {
		return fmt.Sprintf(pgsqlColumns, list)
	}

	// MySQL opens the tables of all databases, unless the condition on the schema is a single constant.
	selects := []string{fmt.Sprintf(mysqlColumns, list, "DATABASE()")}
	for _, schema := range t.shape.Schemas {
		selects = append(selects, fmt.Sprintf(mysqlColumns, list, quote(schema)))
	}
	return strings.Join(selects, " UNION ")
}

func (t *sqlTable) quoteName(name []byte) string {
	mark := "`"
	if t.file.kind == kindPgSQL {
		mark = `"`
	}
	return mark + strings.ReplaceAll(string(name), mark, mark+mark) + mark
}
