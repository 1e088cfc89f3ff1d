package source

import (
	"fmt"
	"regexp"
	"strings"

	"postraft/dict/internal/queryshape"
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

// A catalogTable is a table or view, with those of its columns that a query names.
type catalogTable struct {
	name    string // quoted, with its schema
	columns []catalogColumn
}

type catalogColumn struct {
	word     string // the name in lower case
	quoted   string
	role     queryshape.Role
	isNumber bool
}

var numberType = regexp.MustCompile(`^(tiny|small|medium|big)?int(eger)?$|^(decimal|numeric|boolean|bit|uuid|date|datetime|timestamp.*)$`)

// readCatalog returns the tables that the query may read.
func (t *sqlTable) readCatalog() ([]catalogTable, error) {
	if len(t.shape.Tables) == 0 {
		return nil, nil
	}
	var tables []catalogTable
	indexes := map[string]int{}
	err := t.query(t.catalogQuery(), func(row [][]byte) error {
		column := catalogColumn{
			word:     strings.ToLower(string(row[2])),
			quoted:   t.quoteName(row[2]),
			isNumber: numberType.Match(row[3]),
		}
		column.role = t.shape.Columns[column.word]
		if column.role == 0 || t.shape.HasSecretValues && column.role == queryshape.Watched {
			return nil
		}

		name := t.quoteName(row[0]) + "." + t.quoteName(row[1])
		if _, isKnown := indexes[name]; !isKnown {
			indexes[name] = len(tables)
			tables = append(tables, catalogTable{name: name})
		}
		table := &tables[indexes[name]]
		table.columns = append(table.columns, column)
		return nil
	})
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
