package sources

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
	"postraft/proxy/postcmd"
)

// TestSource_Blanks ensures that a raft table has the answers of Postfix's own SQL table if keys on the server end in blanks. It
// depends on the column whether the server ignores these.
func TestSource_Blanks(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	site := newSite(t)
	types, err := exec.Command(postcmd.PostfixCommand("postconf"), "-m").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range []string{"mysql", "pgsql", "ldap"} {
		if slices.Contains(strings.Fields(string(types)), kind) {
			continue
		}
		t.Skipf("Postfix has no tables of type %s", kind)
	}
	maria, pg := sqlkit.StartMariaDB(t), sqlkit.StartPostgreSQL(t)
	// These collations do not ignore trailing spaces.
	exactCollation, foldingCollation := "utf8mb4_nopad_bin", "latin1_swedish_nopad_ci"
	if sqlkit.UsesMySQL() {
		exactCollation, foldingCollation = "utf8mb4_0900_bin", "utf8mb4_0900_ai_ci"
	}
	maria.Exec("CREATE PROCEDURE dump() SELECT address, goto FROM t1")
	var sources string
	files := map[string]string{} // names of Postfix tables, by raft table
	for i, c := range []struct {
		kind   string
		server *sqlkit.Database
		column string
		dump   string // TABLE stands for the table; empty for a simple query
	}{
		{"mysql", maria, "CHAR(20)", ""},
		{"mysql", maria, "VARCHAR(20)", "CALL dump()"},
		{"mysql", maria, "TEXT", "SELECT address, goto FROM TABLE UNION SELECT 'other', 'x' ORDER BY 2;"},
		{"mysql", maria, "VARCHAR(20) COLLATE utf8mb4_bin", "WITH a AS (SELECT * FROM TABLE) SELECT address, goto FROM a -- all"},
		{"mysql", maria, "VARCHAR(20) COLLATE " + exactCollation, ""},
		{"mysql", maria, "VARCHAR(20) COLLATE " + foldingCollation, ""},
		{"mysql", maria, "VARBINARY(20)", ""},
		{"pgsql", pg, "char(20)", ""},
		{"pgsql", pg, "varchar(20)", ""},
		{"pgsql", pg, "text", ""},
	} {
		table := fmt.Sprintf("t%d", i)
		c.server.Exec("CREATE TABLE "+table+" (address "+c.column+", goto "+c.column+")",
			"INSERT INTO "+table+" VALUES ('plain@x', 'a'), ('only@x  ', 'b '), ('both@x', 'c'), ('both@x ', 'd'), ('  ', 'e')")
		if c.dump == "" {
			c.dump = "SELECT address, goto FROM TABLE"
		}
		database := map[string]string{"mysql": "mail", "pgsql": "postgres"}[c.kind]
		files[table] = c.kind + ":" + c.server.WriteFile(table+".cf", "hosts = "+c.server.Address+"\nuser = mail\n"+
			"password = "+clitest.ServerPassword+"\ndbname = "+database+"\n"+
			"query = SELECT goto FROM "+table+" WHERE address = '%s' ORDER BY goto\n"+
			"dump_query = "+strings.ReplaceAll(c.dump, "TABLE", table)+"\n")
		sources += " " + table + "=" + files[table]
	}
	ldif := readerLDIF
	for i, entry := range [][2]string{{"plain@x", "a"}, {"only@x  ", "b "}, {"both@x", "c"}, {"both@x ", "d"}, {`"in  ner"@x`, "e"},
		{"Case@X", "f"}} {
		ldif += fmt.Sprintf("dn: cn=%d,dc=example,dc=com\nobjectClass: inetOrgPerson\ncn: %[1]d\nmail:: %s\nsn:: %s\n\n", i,
			base64.StdEncoding.EncodeToString([]byte(entry[0])), base64.StdEncoding.EncodeToString([]byte(entry[1])))
	}
	directory := startExampleDirectory(t, ldif)
	files["directory"] = "ldap:" + directory.WriteFile("ldap.cf", "server_host = ldap://"+directory.Address+"\nversion = 3\n"+
		"search_base = dc=example,dc=com\nbind = yes\nbind_dn = cn=reader,dc=example,dc=com\nbind_pw = "+clitest.ServerPassword+"\n"+
		"query_filter = (mail=%s)\nresult_attribute = sn\nresult_format = %s for %S\n"+
		"dump_filter = (mail=*)\nkey_attribute = mail\n")

	n := clitest.StartAgent(t, "--source", sources+" directory="+files["directory"])
	for table, genuine := range files {
		testkit.Eventually(t, table+" is there", func() error {
			if r := n.Run("table", "info", table); r.Code != cli.ExitOK {
				return errors.New(r.Err)
			}
			return nil
		})
		for _, key := range []string{"plain@x", "only@x", "both@x", `"in ner"@x`, "case@x", "none@x"} {
			want, _ := exec.Command(postcmd.PostfixCommand("postmap"), "-c", site, "-q", key, genuine).Output()
			var got clitest.Result
			testkit.Eventually(t, "an answer", func() error {
				if got = n.Run("get", table, key); got.Code == cli.ExitTempFail {
					return errors.New(got.Err)
				}
				return nil
			})
			if got.Out != string(want) {
				t.Errorf("%s: %s is %q %s, and %q in Postfix", table, key, got.Out, got.Err, want)
			}
		}
	}
}
