package sources

// This file generates queries for a hosting, as untidy as those of real sites.

import (
	"math/rand/v2"
	"strings"
)

// A randomQuery is the query of one table.
type randomQuery struct {
	text string

	// mayDefer says that no rows can show which keys the query finds. Its copy may then defer mail to existing recipients, but must not be
	// wrong.
	mayDefer bool
}

func randomSQLLayout(random *rand.Rand) sqlLayout {
	return sqlLayout{
		collation:    pickOne(random, []string{"utf8mb4_general_ci", "utf8mb4_unicode_ci", "utf8mb4_german2_ci", "utf8mb4_bin"}),
		targetColumn: pickOne(random, []string{"target", "secretary", "bypass_spam"}),
	}
}

// An sqlPart is a result or a condition of a query on the table "person p", with the joins that it needs.
type sqlPart struct {
	join string
	text string
}

// sqlMatches returns the ways in which a query compares the key.
func sqlMatches(kind string) []sqlPart {
	matches := []sqlPart{
		{text: "p.address = '%s'"},
		{text: "LOWER(p.address) = '%s'"},
		{text: "p.login = '%u' AND p.domain = '%d'"},
		{text: "p.login IN ('%u', '*') AND p.domain = '%d'"},
		{text: "CONCAT(p.login, '@', p.domain) = '%s'"},
		{text: "p.login = '%u' AND p.zone_id IN (SELECT id FROM zone WHERE name = '%d')"},
		{join: "JOIN zone z ON z.id = p.zone_id", text: "p.login = '%u' AND z.name = '%d' AND z.is_on = 1"},
		{join: "JOIN twin t ON t.name = '%d'", text: "p.address = CONCAT('%u', '@', t.base)"},
		{join: "JOIN zone z ON z.id = p.zone_id LEFT JOIN twin t ON t.zone_id = z.id", text: "p.login = '%u' AND '%d' IN (z.name, t.name)"},
		{join: "JOIN mailbox m ON m.person_id = p.id", text: "m.mail = '%s'"},
		{join: "JOIN (SELECT id AS number, name AS title FROM zone) AS named ON named.number = p.zone_id",
			text: "named.title = '%d' AND p.login = '%u'"},
	}
	if kind == "mysql" {
		return append(matches, sqlPart{text: "FIND_IN_SET('%s', p.nicknames)"}, sqlPart{text: `p.address = "%s"`})
	}
	return append(matches, sqlPart{text: "'%s' = ANY(p.aliases)"}, sqlPart{text: "p.address = '%u' || '@' || '%d'"})
}

// sqlFilters returns conditions that do not involve the key.
func sqlFilters() []sqlPart {
	return []sqlPart{
		{text: "p.is_on = 1"},
		{text: "p.used < 1000000"},
		{text: "NOT EXISTS (SELECT 1 FROM blocked b WHERE b.address = p.address)"},
		{text: "EXISTS (SELECT * FROM zone o WHERE o.id = p.zone_id AND o.is_on = 1)"},
		{text: "(p.is_on = 1 OR (SELECT value FROM setting WHERE name = 'open') = '1')"},
		{join: "LEFT JOIN blocked b ON b.address = p.address", text: "b.address IS NULL"},
		{join: "JOIN setting s ON s.name = 'open'", text: "(s.value = '1' OR p.deputy_id > 20)"},
	}
}

func sqlResults(layout sqlLayout) []sqlPart {
	return []sqlPart{
		{text: "p." + layout.targetColumn},
		{text: "p.address"},
		{text: "CONCAT(p.domain, '/', p.id, '/')"},
		{text: "CONCAT('%u', '@store.', p.domain)"},
		{join: "LEFT JOIN person deputy ON deputy.id = p.deputy_id", text: "COALESCE(deputy." + layout.targetColumn + ", 'none')"},
	}
}

// sqlFrames returns whole queries, in which INNER stands for a SELECT with the column "result".
func sqlFrames(kind string) []string {
	frames := []string{
		"INNER",
		"INNER ORDER BY p.id, result LIMIT 1",
		"INNER UNION SELECT target FROM forward WHERE address = '%s'",
		"SELECT MIN(result) FROM (INNER) AS found",
	}
	if kind == "pgsql" {
		return append(frames, "SELECT 'first' FROM zone; INNER")
	}
	return frames
}

// randomSQLQueries returns queries in which each match, filter, result and frame occurs, in random combinations.
func randomSQLQueries(random *rand.Rand, kind string, layout sqlLayout) []randomQuery {
	filters := shuffledCopy(random, sqlFilters())
	results := shuffledCopy(random, sqlResults(layout))
	frames := shuffledCopy(random, sqlFrames(kind))
	var queries []randomQuery
	for i, match := range shuffledCopy(random, sqlMatches(kind)) {
		filter, result := filters[i%len(filters)], results[i%len(results)]
		frame := frames[(i+i/len(results))%len(frames)]
		inner := []string{"SELECT", result.text, "AS result FROM person p", match.join, filter.join, result.join,
			"WHERE", match.text, "AND", filter.text}

		// The manual lists this limit: a subquery that joins names with other text may build names that no row shows.
		buildsNames := strings.HasPrefix(result.text, "CONCAT") && strings.Contains(frame, "(INNER)")
		queries = append(queries, randomQuery{text: strings.Replace(frame, "INNER", strings.Join(inner, " "), 1), mayDefer: buildsNames})
	}
	return append(queries,
		randomQuery{text: "SELECT name FROM zone WHERE name = '%s' AND is_on = 1 UNION SELECT base FROM twin WHERE name = '%s'"},
		randomQuery{text: "SELECT f.target FROM forward f, twin t WHERE t.name = '%d' AND f.address = CONCAT('@', t.base)"},
		randomQuery{text: "SELECT 'DUNNO' FROM setting WHERE NOT EXISTS (SELECT 1 FROM blocked WHERE address = '%s')"},
		randomQuery{text: "SELECT MIN(id) FROM zone WHERE '%s' LIKE CONCAT('%%.', name)", mayDefer: true},
		randomQuery{text: "SELECT MIN(id) FROM person WHERE REPLACE(login, '.', '') = REPLACE('%u', '.', '')", mayDefer: true},
	)
}

// randomSearches returns the settings of LDAP tables, in which each way to compare the key occurs.
func randomSearches(random *rand.Rand) []randomQuery {
	matches := []string{
		"(cn=%s)",
		"(uid=%u)",
		"(&(uid=%u)(ou=%d))",
		`(&(|(uid=%u)(uid=\2a))(ou=%d))`,
		"(&(uid=%u)(|(ou=%d)(businessCategory=%d)))",
		"(|(cn=%s)(title=%s))",
		"(description=smtp:%s)",
	}
	filters := []string{"(st=1)", "(!(st=0))", "(objectClass=person)", "(!(roomNumber=0))"}
	results := []string{
		"result_attribute = street",
		"result_attribute = cn, title",
		"result_attribute = ou\nresult_format = %s/%U/",
		"result_attribute = sn\nspecial_result_attribute = manager",
	}
	var queries []randomQuery
	for _, match := range matches {
		queries = append(queries, randomQuery{text: "query_filter = (&" + match + pickOne(random, filters) + ")\n" + pickOne(random, results)})
	}
	return append(queries,
		randomQuery{text: "query_filter = (&(o=%s)(st=1))\nresult_attribute = o"},
		randomQuery{text: "query_filter = (cn=%u*)\nresult_attribute = street", mayDefer: true},
	)
}
