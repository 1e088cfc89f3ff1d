package pgsql

// This file has the queries for the server's catalog.

import (
	"fmt"

	"postraft/dict/internal/database/queryshape"
	"postraft/dict/internal/database/sqltable"
)

// readableColumns selects the columns that the account may read, of each table or view that is in the search path, or whose schema is
// among some words.
const readableColumns = `FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid JOIN pg_namespace n ON n.oid = c.relnamespace
	JOIN pg_type t ON t.oid = a.atttypid
	WHERE (pg_table_is_visible(c.oid) OR lower(n.nspname) IN (%[1]s)) AND c.relkind IN ('r', 'v', 'm', 'f', 'p')
	AND a.attnum > 0 AND NOT a.attisdropped AND has_column_privilege(c.oid, a.attnum, 'SELECT')`

// catalogQuery is sqltable.Language.CatalogQuery. A domain has the type on which it is based. The columns of pg_collation differ between
// versions, so they are read through JSON, where a missing one is NULL.
func catalogQuery(shape queryshape.Shape) string {
	const query = `SELECT n.nspname, c.relname, a.attname,
		coalesce((SELECT base.typname FROM pg_type base WHERE base.oid = t.typbasetype), t.typname),
		(SELECT coalesce(j ->> 'colllocale', j ->> 'colliculocale', j ->> 'collcollate') || coalesce(j ->> 'collicurules', '')
			FROM pg_collation l, row_to_json(l) j WHERE l.oid = a.attcollation AND j ->> 'collisdeterministic' = 'false')
		` + readableColumns + ` AND lower(c.relname) IN (%[1]s) ORDER BY 1, 2, a.attnum`
	return fmt.Sprintf(query, sqltable.QuoteWords(shape.Tables...))
}

// allColumnsQuery is sqltable.Language.AllColumnsQuery. It leaves out booleans and times.
func allColumnsQuery(shape queryshape.Shape) string {
	const query = `SELECT n.nspname, c.relname, a.attname, (c.relkind IN ('v', 'f'))::int
		` + readableColumns + ` AND n.nspname <> 'pg_catalog' AND t.typcategory NOT IN ('B', 'D', 'T') ORDER BY 1, 2, a.attnum`
	return fmt.Sprintf(query, sqltable.QuoteWords(append([]string{"public"}, shape.Tables...)...))
}
