package mysql

// Whether a key matches a column depends on the type and the collation of the column, which the text of a query does not show. This file
// builds the query that reads both from the server's information_schema.

import (
	"strings"

	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/sqltable"
)

// catalogQuery is sqltable.Language.CatalogQuery. information_schema lists only the columns that the account may use. The query has one
// SELECT for each schema that a query may use, because the server opens the tables of all databases unless the schema is a single constant.
//
// A number with ZEROFILL counts as a type of its own, because the client library may drop the zeros that the server compares.
func catalogQuery(shape queryshape.Shape) string {
	tables := sqltable.QuoteWords(shape.Tables...)
	selectFor := func(schema, isDefault string) string {
		return `SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, IF(COLUMN_TYPE LIKE '%zerofill', COLUMN_TYPE, DATA_TYPE), COLLATION_NAME, ` +
			isDefault + ` FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = ` + schema + ` AND LOWER(TABLE_NAME) IN (` + tables + `)`
	}
	selects := []string{selectFor("DATABASE()", "1")}
	for _, schema := range shape.Schemas {
		selects = append(selects, selectFor(sqltable.QuoteWords(schema), "0"))
	}
	return strings.Join(selects, " UNION ")
}
