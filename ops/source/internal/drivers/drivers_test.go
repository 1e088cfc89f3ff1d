package drivers_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/drivers"
	"postraft/ops/source/internal/mysql"
	"postraft/ops/source/internal/pgsql"
	"postraft/ops/source/internal/reader"
	"postraft/ops/source/internal/tablecf"
)

// TestDrivers_NoticeDeviations ensures that exactly the settings are reported that are not known to be honoured.
func TestDrivers_NoticeDeviations(t *testing.T) {
	optionFile := filepath.Join(t.TempDir(), "my.cnf")
	if err := os.WriteFile(optionFile, []byte("[client]\ndefault_character_set = latin1\n[other]\ninit-command = SET @a = 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ kind, text, want string }{
		{kind: "mysql", text: "option_group =\ncharset = utf8mb4\nrequire_result_set = no\nexpansion_limit = 1"},
		{kind: "mysql", text: "option_group =\ncharset = latin1", want: "charset is latin1"},
		{kind: "mysql", text: "option_file = " + optionFile, want: "default-character-set in my.cnf is latin1"},
		{kind: "mysql", text: "option_group = other\noption_file = " + optionFile, want: "init-command"},
		{kind: "pgsql", text: "encoding = UTF-8"},
		{kind: "pgsql", text: "encoding = LATIN1", want: "encoding is LATIN1"},
		{kind: "pgsql", text: "search_path = mail", want: "does not know the setting search_path"},
		{kind: "pgsql", text: "s3cr3t! = x"},
		{kind: "ldap", text: "chase_referrals = no\nversion = 3\ncache = yes"},
		{kind: "ldap", text: "chase_referrals = YES", want: "chase_referrals"},
	} {
		driver, _ := drivers.For(test.kind)
		file, err := tablecf.Parse("table.cf", []byte(test.text))
		if err != nil {
			t.Fatal(err)
		}
		table := conn.Table{Driver: driver, File: file}
		notes := table.NewNotes()
		table.NoticeDeviations(notes)
		got := strings.Join(notes.Notices(), "; ")
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%q: got %q, want %q", test.text, got, test.want)
		}
	}
}

// TestFor_UnknownType ensures that no driver stands in for a kind of database that has none.
func TestFor_UnknownType(t *testing.T) {
	for _, tableType := range []string{"", "sqlite", "hash", "MySQL"} {
		if driver, ok := drivers.For(tableType); ok {
			t.Errorf("%q has the driver %T", tableType, driver)
		}
	}
}

// TestLookup_DependsOnEncoding ensures that a copy keeps answers through a change of the encoding only if its query keeps its meaning.
func TestLookup_DependsOnEncoding(t *testing.T) {
	for _, test := range []struct {
		driver    conn.Driver
		condition string
		want      bool
	}{
		{driver: mysql.Driver{}, condition: "broadcast = '%s'"},
		{driver: mysql.Driver{}, condition: "address = '%s' AND state <> 'gelöscht'", want: true},
		{driver: mysql.Driver{}, condition: "Cast (address AS CHAR) = '%s'", want: true},
		{driver: pgsql.Driver{}, condition: "CAST(address AS text) = '%s'"},
		{driver: pgsql.Driver{}, condition: "address = '%s' AND state <> 'gelöscht'", want: true},
	} {
		file, err := tablecf.Parse("alias.cf", []byte("query = SELECT goto FROM alias WHERE "+test.condition+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		query, err := reader.NewQuery(conn.Table{Driver: test.driver, File: file})
		if err != nil {
			t.Fatal(err)
		}
		if query.DependsOnEncoding != test.want {
			t.Errorf("%T, %s: got %v", test.driver, test.condition, query.DependsOnEncoding)
		}
	}
}
