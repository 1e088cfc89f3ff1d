package rehearsal

// A rehearsal looks up sample addresses on Postfix's SQL and LDAP servers, with Postfix's account. If the password is wrong, each lookup is
// a failed login, and a server may lock the account after a few of those. That would stop mail even after the password has been corrected.
//
// So a rehearsal skips a database that is in doubt from the start (tablesToSpare), and stops asking one that fails (guardedLookup).

import (
	"context"
	"errors"
	"slices"

	"postraft/dict"
	"postraft/ops/route"
)

var errDatabaseFailed = errors.New("an earlier lookup in the database has failed")

// tablesToSpare returns the tables of each database that may refuse Postfix's login. The tables of a database usually share the account, so
// one in doubt is enough.
func (r *Rehearser) tablesToSpare(subject Subject) []string {
	var spared []string
	for _, tables := range subject.Databases {
		if slices.ContainsFunc(tables, r.config.Copies.IsSuspect) || slices.ContainsFunc(tables, r.config.HasUntestedEdit) {
			spared = append(spared, tables...)
		}
	}
	return spared
}

// guardedLookup returns a function that answers queries for tables other than raft tables, without repeating a failed login. There are
// three kinds of table on a server:
//
//   - An original is a table that a raft table has replaced in main.cf. After a failure, AskOriginal skips its server for a minute.
//   - For a table with a fallback copy, the tracer does the same.
//   - For any other table, the function adds its database to failedDatabases. It then asks no more tables of this kind in that database.
//
// The caller keeps failedDatabases for as long as the answers of the servers, which is up to maxAnswerAge.
func (r *Rehearser) guardedLookup(ctx context.Context, subject Subject, failedDatabases map[string]bool) lookupFunc {
	tracer := subject.Tracer(ctx)
	raftTables := subject.raftTablesByOriginal()
	return func(query route.Query) (route.Answer, error) {
		if err := ctx.Err(); err != nil {
			return route.Answer{}, err
		}
		table := dict.TrimProxy(query.Table)
		if raftTable, isOriginal := raftTables[table]; isOriginal {
			return subject.AskOriginal(ctx, raftTable, query.Key)
		}
		database, isOnServer := subject.databaseOf(table)
		if !isOnServer || r.config.Copies.Has(table) {
			return tracer.Lookup(query)
		}

		if failedDatabases[database] {
			return route.Answer{}, errDatabaseFailed
		}
		answer, err := tracer.Lookup(query)
		if err != nil {
			failedDatabases[database] = true
		}
		return answer, err
	}
}

// raftTablesByOriginal maps each original to the raft table that has replaced it, such as "mysql:/etc/postfix/alias.cf" to "alias".
func (s Subject) raftTablesByOriginal() map[string]string {
	raftTables := map[string]string{}
	for _, use := range s.Uses() {
		raftTable := s.RaftTable(use.Table)
		if original := s.OriginalOf(raftTable); original != "" {
			raftTables[original] = raftTable
		}
	}
	return raftTables
}

func (s Subject) databaseOf(table string) (database string, found bool) {
	for database, tables := range s.Databases {
		if slices.Contains(tables, table) {
			return database, true
		}
	}
	return "", false
}
