package duplicate_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/drivers"
	"postraft/ops/source/internal/duplicate"
	"postraft/ops/source/internal/tablecf"
)

func originalOf(kind string) string {
	if kind == "ldap" {
		return "server_host = dc1\nbind_dn = cn=postfix\nbind_pw = old\nquery_filter = (mail=%s)\n"
	}
	return "hosts = db1\nuser = postfix\npassword = old\noption_group =\nquery = SELECT goto FROM alias WHERE address = '%s'\n"
}

// An editCase is an edit of an original. Each field has lines that are appended to a file.
type editCase struct {
	kind   string
	before string // in the original, from the start
	own    string // in the duplicate
	edit   string // in the original, later
}

// merge returns the settings after the edit. The original has the given mode.
func (c editCase) merge(t *testing.T, mode os.FileMode) (*tablecf.File, error) {
	t.Helper()
	dir := t.TempDir()
	path := filepath.Join(dir, "alias.cf")
	pair := duplicate.Pair{Original: dict.Name{Type: c.kind, Map: path}, Path: "alias.cf.x", Purpose: duplicate.ForFallback}
	write := func(text string) duplicate.Version {
		err := errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Chmod(path, mode),
			os.Chmod(dir, 0o700), os.Chmod(filepath.Dir(dir), 0o700))
		if err != nil {
			t.Fatal(err)
		}
		return duplicate.Version{Text: []byte(text)}
	}

	write(originalOf(c.kind) + c.before + "\n")
	derived, err := pair.Derive()
	if err != nil {
		t.Fatal(err)
	}
	current := duplicate.Version{Text: append(derived, c.own+"\n"...)}
	merged, _, err := pair.MergeOriginal(current, write(originalOf(c.kind)+c.before+"\n"+c.edit+"\n"))
	if err != nil {
		return nil, err
	}
	return tablecf.Parse("merged", merged)
}

// wantApplied ensures that the first line of the edit takes effect.
func (c editCase) wantApplied(t *testing.T, mode os.FileMode) {
	t.Helper()
	line, _, _ := strings.Cut(c.edit, "\n")
	name, value, _ := strings.Cut(line, "=")
	merged, err := c.merge(t, mode)
	if err != nil || merged.Get(strings.TrimSpace(name)) != strings.TrimSpace(value) {
		t.Errorf("%+v is not applied to a file with the mode %o: %v", c, mode, err)
	}
}

// TestMergeOriginal_NoNewRights ensures that an edit which could use the agent's rights is taken only from a file that others cannot write.
func TestMergeOriginal_NoNewRights(t *testing.T) {
	for _, c := range []editCase{
		{kind: "mysql", edit: "domain = /etc/postfix/other.cf.postraft"},
		{kind: "mysql", before: "domain = /etc/postfix/domains", edit: "domain = /etc/postfix/domains, !texthash:/etc/postraft/secret"},
		{kind: "mysql", edit: "option_file = /etc/postraft/my.cnf"},
		{kind: "mysql", edit: "option_group = backup"},
		{kind: "mysql", edit: "tls_key_file = /etc/postraft/client.key"},
		{kind: "mysql", edit: "hosts = unix:/run/mysqld/mysqld.sock"},
		{kind: "mysql", edit: "hosts = localhost"},
		{kind: "mysql", before: "hosts = localhost", edit: "user = postraft"},
		{kind: "mysql", edit: "user ="},
		{kind: "mysql", edit: "dump_query = CALL wipe()"},
		{kind: "mysql", own: "user = reader\npassword = own", edit: "hosts = panel.example.com"},
		{kind: "mysql", own: "user = reader\npassword = own", edit: "user = panel"},
		{kind: "mysql", own: "user = reader\npassword = own", edit: "query = SELECT password FROM admin WHERE name = '%s'"},
		{kind: "mysql", own: "tls_cert_file = /etc/postraft/client.pem", edit: "dbname = billing"},
		{kind: "pgsql", edit: "hosts = postgresql://a:b@panel.example.com/mail?sslkey=/etc/postraft/client.key"},
		{kind: "pgsql", edit: "hosts = postgresql://panel.example.com/mail"},
		{kind: "pgsql", edit: "hosts = /run/postgresql"},
		{kind: "pgsql", edit: "dbname = passfile=/etc/postraft/pgpass"},
		{kind: "pgsql", edit: "password ="},
		{kind: "pgsql", before: "user =\nhosts = /run/postgresql", edit: "query = SELECT password FROM admin WHERE name = '%s'"},
		{kind: "ldap", edit: "tls_key = /etc/postraft/client.key"},
		{kind: "ldap", edit: "server_host = ldapi://%2Frun%2Fslapd%2Fldapi"},
		{kind: "ldap", own: "bind_dn = cn=reader\nbind_pw = own", edit: "server_port = 10389"},
		{kind: "ldap", own: "bind_dn = cn=reader\nbind_pw = own", edit: "result_attribute = userPassword"},
	} {
		c.wantApplied(t, 0o644)
		if _, err := c.merge(t, 0o666); err == nil || !strings.Contains(err.Error(), "put the same setting into alias.cf.x") {
			t.Errorf("%+v: the error is %v", c, err)
		}

		// The operator follows that advice.
		c.own += "\n" + c.edit
		c.wantApplied(t, 0o666)
	}
}

// TestMergeOriginal_UsualEdits ensures that a panel can still change what it could change for Postfix alone.
func TestMergeOriginal_UsualEdits(t *testing.T) {
	for _, c := range []editCase{
		{kind: "mysql", edit: "password = new"},
		{kind: "mysql", before: "hosts = localhost", edit: "password = new"},
		{kind: "mysql", before: "hosts = localhost", edit: "query = SELECT 1 FROM box WHERE address = '%s'"},
		{kind: "mysql", own: "hosts = replica", edit: "password = new"},
		{kind: "mysql", edit: "hosts = db2:3307\nuser = other\npassword = new\ndbname = mail2"},
		{kind: "mysql", before: "domain = hash:/etc/postfix/domains", edit: "domain = example.com hash:/etc/postfix/domains"},
		{kind: "pgsql", edit: "hosts = postgresql://postfix:new@db2/mail"},
		{kind: "ldap", edit: "server_host = ldaps://dc2\nsearch_base = o=x"},
	} {
		c.wantApplied(t, 0o666)
	}
}

// TestMergeOriginal_Protected ensures that an edit neither replaces the password of the agent's own account, nor turns secret_values off.
func TestMergeOriginal_Protected(t *testing.T) {
	c := editCase{kind: "mysql", before: "secret_values = yes", own: "user = reader\npassword = own", edit: "password = new\nsecret_values = no"}
	merged, err := c.merge(t, 0o644)
	if err != nil || merged.Get("password") != "own" || !merged.IsYes(tablecf.SecretValues) {
		t.Errorf("the settings are %v, %v", merged, err)
	}
}

// TestHasDerivedDump ensures that only a dump which differs from the derived one counts as the operator's.
func TestHasDerivedDump(t *testing.T) {
	driver, _ := drivers.For("mysql")
	for lines, want := range map[string]bool{
		"dump_query = SELECT address, goto FROM alias":                       true,
		"dump_query = SELECT address, goto FROM alias\ndomain = example.com": true,
		"dump_query = CALL everything()":                                     false,
	} {
		file, err := tablecf.Parse("alias.cf", []byte(originalOf("mysql")+lines))
		if err != nil {
			t.Fatal(err)
		}
		if got := duplicate.HasDerivedDump(conn.Table{Driver: driver, File: file}); got != want {
			t.Errorf("%q: got %v", lines, got)
		}
	}
}
