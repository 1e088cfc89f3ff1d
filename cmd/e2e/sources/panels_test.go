package sources

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict"
	"postraft/ops/source"
)

// TestSource_SecondMXQueries runs the queries of the example files on the columns that the panels have, with a row for each kind of address.
func TestSource_SecondMXQueries(t *testing.T) {
	t.Parallel()
	server := sqlkit.StartMariaDB(t)
	selects := func(example, keys string) {
		t.Helper()
		text := string(clitest.ReadFile(t, "../../../ops/dist/sources/"+example))
		query := text[strings.Index(text, "\ndump_query ="):]
		login := "hosts = " + server.Address + "\nuser = mail\npassword = " + clitest.ServerPassword + "\ndbname = mail\n"
		from, err := source.Parse("mysql:" + server.WriteFile("mysql.cf", login+query))
		if err != nil {
			t.Fatal(err)
		}
		reading, err := from.Read(t.Context(), dict.TypeHash, new(atomic.Int64), nil)
		if err != nil {
			t.Fatalf("%s: %v", example, err)
		}
		var got []string
		for key := range reading.All() {
			got = append(got, string(key))
		}
		if want := slices.Sorted(strings.FieldsSeq(keys)); !slices.Equal(got, want) {
			t.Errorf("%s:\n got %s\nwant %s", example, got, want)
		}
	}

	server.Exec(
		"CREATE TABLE domain (domain TEXT, backupmx INT, active INT)",
		"INSERT INTO domain VALUES ('main', 0, 1), ('off', 0, 0), ('all', 1, 1), ('some', 1, 1)",
		"CREATE TABLE alias_domain (alias_domain TEXT, target_domain TEXT, active INT)",
		"INSERT INTO alias_domain VALUES ('twin', 'main', 1), ('old', 'main', 0)",
		"CREATE TABLE alias (address TEXT, domain TEXT, active INT)",
		"INSERT INTO alias VALUES ('sales@main', 'main', 1), ('@main', 'main', 1), ('off@main', 'main', 0)",
		"CREATE TABLE mailbox (username TEXT, domain TEXT, active INT)",
		"INSERT INTO mailbox VALUES ('ann@main', 'main', 1), ('gone@main', 'main', 0)")
	selects("domains.cf", "main all some twin")
	selects("postfixadmin-recipients.cf", "sales@main @main ann@main sales@twin @twin ann@twin @all @some")

	server.Exec(
		"ALTER TABLE domain ADD relay_all_recipients INT",
		"UPDATE domain SET relay_all_recipients = (domain = 'all')",
		"ALTER TABLE mailbox ADD kind TEXT",
		"INSERT INTO mailbox VALUES ('nologin@main', 'main', 2, ''), ('room@main', 'main', 0, 'location')",
		"CREATE TABLE spamalias (address TEXT, validity BIGINT, permanent INT)",
		"INSERT INTO spamalias VALUES ('brief@main', UNIX_TIMESTAMP() + 86400, 0), ('expired@main', 1, 0), ('kept@main', 1, 1)",
		"CREATE TABLE recipient_maps (old_dest TEXT, active INT)",
		"INSERT INTO recipient_maps VALUES ('mapped@main', 1), ('unmapped@main', 0)")
	selects("mailcow-recipients.cf",
		"sales@main @main ann@main ann@twin nologin@main nologin@twin room@main brief@main kept@main mapped@main @all")
}
