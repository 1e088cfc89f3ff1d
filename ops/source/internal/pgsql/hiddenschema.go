package pgsql

// PostgreSQL skips the schemas in the search path that an account may not use. So after
//
//	REVOKE USAGE ON SCHEMA public FROM PUBLIC
//
// a query of the table "alias" fails as if that table did not exist. The difference matters: a missing table counts as an outage, in which
// the local copy answers, whereas a hidden table keeps changing, so its copy must not answer.
//
// Every account may read the system catalog. This file asks it whether such a schema contains a table or function that the query mentions.

import (
	"context"
	"regexp"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
)

// hiddenSchemas selects the schemas in the search path that the account may not use. The function current_schemas would leave them out.
const hiddenSchemas = `SELECT n.oid FROM pg_namespace n, unnest(string_to_array(current_setting('search_path'), ',')) entry
	WHERE lower(n.nspname) = lower(replace(btrim(entry, ' "'), '$user', current_user)) AND NOT has_schema_privilege(n.oid, 'USAGE')`

// These select the names of the objects in those schemas. A table is left out if a usable schema has another one with the same name.
const (
	hiddenTables    = `SELECT relname FROM pg_class WHERE relnamespace IN (` + hiddenSchemas + `) AND to_regclass(quote_ident(relname)) IS NULL`
	hiddenFunctions = `SELECT proname FROM pg_proc WHERE pronamespace IN (` + hiddenSchemas + `)`
)

// classifyUndefined returns queryErr, the error of a query. It marks the error as conn.ErrNoPrivilege if the server has missed a table or
// function that exists in a schema which the account may not use. The session must have recovered from the error.
func (s *session) classifyUndefined(ctx context.Context, query string, queryErr error) error {
	var listHidden string
	switch stateOf(queryErr) {
	case undefinedTable:
		listHidden = hiddenTables
	case undefinedFunction:
		listHidden = hiddenFunctions
	default:
		return queryErr
	}

	results, err := s.client.Exec(ctx, listHidden).ReadAll()
	if err != nil {
		return queryErr // The server may only speak PostgreSQL's protocol, and lack its catalog.
	}
	for _, result := range results {
		for _, row := range result.Rows {
			if mentions(query, string(row[0])) {
				return dberr.WithKind(conn.ErrNoPrivilege, queryErr)
			}
		}
	}
	return queryErr
}

// mentions reports whether a query contains a name as a whole word, in upper or lower case. It searches the query instead of the error
// message, because the server translates its messages.
func mentions(query, name string) bool {
	isMatch, err := regexp.MatchString(`(?i)(^|\W)`+regexp.QuoteMeta(name)+`(\W|$)`, query)
	return err == nil && isMatch
}
