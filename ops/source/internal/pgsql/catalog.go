package pgsql

// Whether a key matches a column depends on the type and the collation of the column, which the text of a query does not show. This file
// builds the query that reads both from PostgreSQL's system catalog.

import (
	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/sqltable"
)

// catalogQuery is sqltable.Language.CatalogQuery. For each readable column of the tables in shape.Tables, which also has their schemas, it
// selects the schema, the table, the name, the type, the collation if that is nondeterministic, and whether the table is visible. It covers
// the search path, and the schemas that the shape names.
//
// A domain has the type on which it is based. The columns of pg_collation differ between versions, so they are read through JSON, where a
// missing one is NULL. The values of relkind stand for a table (r), a view (v), a materialized view (m), a foreign table (f) and a
// partitioned table (p).
func catalogQuery(shape queryshape.Shape) string {
	tablesAndSchemas := sqltable.QuoteWords(shape.Tables...)
	return `SELECT n.nspname, c.relname, a.attname,
		coalesce((SELECT base.typname FROM pg_type base WHERE base.oid = t.typbasetype), t.typname),
		(SELECT coalesce(j ->> 'colllocale', j ->> 'colliculocale', j ->> 'collcollate') || coalesce(j ->> 'collicurules', '')
			FROM pg_collation l, row_to_json(l) j WHERE l.oid = a.attcollation AND j ->> 'collisdeterministic' = 'false'),
		pg_table_is_visible(c.oid)::int
	FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid JOIN pg_namespace n ON n.oid = c.relnamespace
		JOIN pg_type t ON t.oid = a.atttypid
	WHERE (pg_table_is_visible(c.oid) OR lower(n.nspname) IN (` + tablesAndSchemas + `)) AND c.relkind IN ('r', 'v', 'm', 'f', 'p')
		AND a.attnum > 0 AND NOT a.attisdropped AND has_column_privilege(c.oid, a.attnum, 'SELECT')
		AND lower(c.relname) IN (` + tablesAndSchemas + `)
	ORDER BY 1, 2, a.attnum`
}
