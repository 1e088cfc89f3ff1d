package queryshape_test

import (
	"testing"

	"postraft/ops/source/internal/queryshape"
)

// TestIsRepeatable ensures that ordinary queries are repeatable, and that no kind of effect or chance is.
func TestIsRepeatable(t *testing.T) {
	repeatable := []string{
		"SELECT goto FROM alias WHERE address = '%s' AND active = '1';",
		"select `goto` from alias a, alias_domain d where d.name = '%d' and a.address = concat('%u', '@', d.base) limit 1",
		"(SELECT 1 FROM box WHERE name = '%s' AND expires > NOW()) UNION (SELECT 1 FROM zone WHERE id IN (SELECT id FROM twin))",
		"WITH a AS (SELECT name || '@' || domain AS address FROM box) SELECT 'rand()' FROM a WHERE address = '%s'::text /* for update */",
	}
	others := []string{
		"",
		"CALL find('%s')",
		"SELECT find('%s')",
		"SELECT * FROM find ('%s')",
		"SELECT mail.lower('%s')",
		"SELECT `lower`('%s')",
		"SELECT hop FROM relay ORDER BY RAND() LIMIT 1",
		"SELECT hop FROM relay ORDER BY random/**/() LIMIT 1",
		"SELECT hop FROM relay TABLESAMPLE SYSTEM (50)",
		"SELECT UUID()",
		"SELECT @n := @n + 1",
		"SELECT hop FROM relay WHERE id=@next",
		"SELECT NEXT VALUE FOR turns",
		"SELECT turns.nextval",
		"SELECT nextval('turns')",
		"SELECT GET_LOCK('%s', 0)",
		"SELECT 1 FROM box FOR UPDATE",
		"SELECT 1 FROM box LOCK IN SHARE MODE",
		"SELECT 1 INTO seen",
		"SELECT 1; TRUNCATE seen",
		"UPDATE box SET hits = hits + 1 WHERE name = '%s' RETURNING 1",
		"WITH seen AS (INSERT INTO log VALUES ('%s') RETURNING 1) SELECT * FROM seen",
		"SELECT 1 /*! + RAND() */",
		"SELECT 1 /*M! + RAND() */",
		`SELECT '\', random(), '\'`,
		"SELECT $$'$$, random(), $$'$$",
		"SELECT 1 FROM box WHERE id = %s",
	}
	for _, dialect := range []queryshape.Dialect{queryshape.MySQL{}, queryshape.PostgreSQL{}} {
		for _, query := range repeatable {
			if !queryshape.IsRepeatable(query, dialect) {
				t.Errorf("not repeatable: %s", query)
			}
		}
		for _, query := range others {
			if queryshape.IsRepeatable(query, dialect) {
				t.Errorf("repeatable: %s", query)
			}
		}
	}
}
