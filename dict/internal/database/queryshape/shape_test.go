package queryshape_test

import (
	"testing"

	"postraft/dict/internal/database/queryshape"
)

// TestOfSQL_Equality ensures that queries which only compare for equality raise no doubt, whatever their structure.
func TestOfSQL_Equality(t *testing.T) {
	for _, tt := range []struct{ query, names, delimiters string }{
		{query: "SELECT hop FROM t WHERE name = '%s' AND until > NOW() AND kind REGEXP 'a|b' LIMIT 1", names: "name"},
		{query: "(SELECT a FROM t WHERE a='%s') UNION (SELECT 1 FROM u WHERE LOWER(u.`b`) = \"%s\")", names: "b"},
		{query: "SELECT IF(EXISTS(SELECT 1 FROM t WHERE a IN (SELECT CONCAT('%u', '@', base) FROM u WHERE b = '%d')), 'x', NULL)", names: "base"},
		{query: "SELECT x FROM (SELECT x FROM t WHERE a = '%s' ORDER BY p) s WHERE (SELECT COUNT(*) FROM u WHERE b = '%d') > 0", names: "a"},
		{query: "SELECT CONCAT(JSON_VALUE(j, '$.root'), LEFT('%u', 1), '/%d/%u-', n) FROM t WHERE CONCAT('smtp:', a) = '%s' /* LIKE '%s' */", names: "a"},
		{query: "SELECT 1 FROM t WHERE a = '@%d' AND '%u' NOT LIKE '%%+%%'", names: "a", delimiters: "+"},
		{query: "SELECT 1 FROM t WHERE a = CONCAT(SUBSTRING_INDEX(REPLACE('%u', '-', '+'), '+', 1), '@%d')", names: "a", delimiters: "-+"},
	} {
		shape := queryshape.OfSQL(tt.query, queryshape.MySQL)
		if shape.Doubt != "" || len(shape.Patterns) > 0 || shape.Delimiters != tt.delimiters || shape.Columns[tt.names]&queryshape.Name == 0 {
			t.Errorf("%s: %+v", tt.query, shape)
		}
	}
}

// TestOfSQL_Doubts ensures that a query is doubted if it can find keys that are not names in the database.
func TestOfSQL_Doubts(t *testing.T) {
	for _, query := range []string{
		"CALL find('%s')",
		"SELECT CONCAT('x', find(LOWER('%s'))) FROM t",
		"SELECT * FROM find('%s')",
		"SELECT 1 FROM t, everybody() e WHERE e.a = '%s'",
		"SELECT 1 FROM t WHERE digest = MD5('%s')",
		"SELECT 1 FROM t WHERE RIGHT('%s', LENGTH(a)) = a",
		"SELECT 1 FROM t WHERE '%s' BETWEEN low AND high",
		"SELECT 1 FROM t WHERE net >>= '%s'",
		"SELECT 1 FROM t WHERE '%s' LIKE a",
		"SELECT 1 FROM t WHERE a LIKE '%u-%%'",
		"SELECT 1 FROM t WHERE (CASE WHEN b = 1 THEN '%s' ELSE '' END) LIKE a",
		"SELECT 1 FROM t WHERE a = SUBSTRING_INDEX('%d', '.', -2)",
		"SELECT 1 FROM t WHERE a = SUBSTRING_INDEX('%u', '+', -1)",
		"SELECT 1 FROM t WHERE a = SUBSTRING_INDEX('%d', '-', 1)",
		"SELECT 1 FROM t WHERE a = SPLIT_PART('%u', '+', 3)",
		"SELECT 1 FROM t WHERE a = REPLACE('%u', '-', '')",
		"SELECT 1 FROM t WHERE CONCAT_WS('+', a, b) = SUBSTRING_INDEX('%s', '@', 1) OR a = SUBSTRING_INDEX('%u', '+', 1)",
		"SELECT 1 FROM t WHERE CONCAT('to=', a) = '%u' OR a = SUBSTRING_INDEX('%u', '=', 1)",
		"SELECT 1 FROM t WHERE '%u' IN (SELECT GROUP_CONCAT(a SEPARATOR '+') FROM u) AND '%u' LIKE '%%+%%'",
		"SELECT 1 FROM t WHERE a = 'list-%u'",
		"SELECT 1 FROM t WHERE CONCAT(a, '-owner@', b) = '%s'",
		"SELECT 1 FROM t WHERE CONCAT(a, b) = '%s'",
		"SELECT 1 FROM t WHERE '%s' IN (SELECT REVERSE(a) FROM u)",
		"SELECT 1 FROM t, (SELECT '%s' AS k) p WHERE k LIKE a",
		"WITH p AS (SELECT '%s' k) SELECT 1 FROM t, p WHERE k LIKE a",
		"SELECT 1 FROM t WHERE a = %s",
		"SELECT 1 FROM t WHERE a = '%2.%1'",
		"SELECT 1 FROM t WHERE token = '%u'",
	} {
		if shape := queryshape.OfSQL(query, queryshape.MySQL); shape.Doubt == "" && len(shape.Patterns) == 0 {
			t.Errorf("%s: %+v", query, shape)
		}
	}
}

// TestOfSQL_Passwords ensures that a column of passwords is never listed, and that a query which returns one is recognized.
func TestOfSQL_Passwords(t *testing.T) {
	shape := queryshape.OfSQL("SELECT CONCAT(login, ':', relay_pass) FROM t WHERE a = '%d' AND relay_pass <> ''", queryshape.MySQL)
	if _, isListed := shape.Columns["relay_pass"]; isListed || !shape.HasSecretValues {
		t.Errorf("%+v", shape)
	}
}

func TestOfLDAP(t *testing.T) {
	for filter, isDoubted := range map[string]bool{
		"(&(|(mail=%s)(proxyAddresses=smtp:%s))(cn=a*)(flags:1.2.3:=2))": false,
		"(mail=*@%s)":                   false,
		"(memberOf=cn=%u,dc=example)":   false,
		"(mail=%u*)":                    true,
		"(mail~=%s)":                    true,
		"(mail=%u-list@%d)":             true,
		"(mail:caseIgnoreOrdering:=%s)": true,
	} {
		if shape := queryshape.OfLDAP("dc=example", filter, nil); (shape.Doubt != "") != isDoubted {
			t.Errorf("%s: %+v", filter, shape)
		}
	}
}

// TestIsSecret ensures that the names of passwords are recognized, and ordinary words that contain such a name are not.
func TestIsSecret(t *testing.T) {
	for name, want := range map[string]bool{
		"userPassword": true, "relay_pass": true, "smtppass": true, "pw": true, "client_secret": true, "token": true, "crypt": true,
		"bypass_spam": false, "secretary": false, "compass": false, "passenger": false, "encrypt": false,
	} {
		if got := queryshape.IsSecret(name); got != want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
