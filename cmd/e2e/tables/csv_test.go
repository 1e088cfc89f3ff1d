package tables

import (
	"path/filepath"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
)

// TestTable_CSV ensures that the commands and a watched file read CSV, say what they have skipped, and name the flag
// that resolves a refusal.
func TestTable_CSV(t *testing.T) {
	t.Parallel()
	dir := kit.ShortDir(t)
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		clitest.WriteFile(t, path, []byte(text))
		return path
	}
	exchange := file("exchange.csv", "#TYPE Selected.Recipient\n\"DisplayName\",\"PrimarySmtpAddress\"\n\"Ann Example\",\"Ann@x\"\n")
	groups := file("watched.csv", "Alias,Member 1,Member 2,Until\nteam@x,a@x,b@x,01/02/2999\nteam@x,c@x,,01/02/2999\n")
	n := clitest.StartAgent(t, "--watch-file", "staff="+exchange, "--watch-file", "groups="+groups,
		"--watch-option", "{groups:columns=Alias,Member 1+Member 2,,Until} groups:duplicates=join groups:dates=day-first",
		"--watch-option", "staff:columns=PrimarySmtpAddress {staff:value=250 known, thanks}")

	const list = "Alias;Target;Note;Expires\r\n@x;ann@x, bob@x;catch-all;\r\n;;;\r\nfair@x;ann@x;;2999-12-31T00:00:00Z\r\n"
	r := n.Run("table", "import", "t", file("list.csv", list))
	clitest.Has(t, r.Out, "2 added")
	clitest.Has(t, r.Err, "skipped line 1 (header), line 3 (empty)")
	const want = "key,value,note,expires\n'@x,\"ann@x, bob@x\",catch-all,\nfair@x,ann@x,,2999-12-31T00:00:00Z\n"
	if got := n.OK("table", "export", "t", "--format", "csv"); got != want {
		t.Errorf("export: %q", got)
	}
	exported := n.OK("table", "export", "t", "--separator", "tab")
	if r := n.RunIn(exported, "table", "diff", "t", "-", "--format", "csv"); r.Code != cli.ExitOK {
		t.Errorf("diff with the export: exit %d, %s%s", r.Code, r.Out, r.Err)
	}

	for _, c := range []struct {
		path, flag string
		words      []string
	}{
		{file("list.txt", list), "--lenient", []string{"looks like CSV", "--format csv", "--format text"}},
		{file("wide.txt", inUTF16(list)), "--lenient", []string{"looks like CSV", "--format csv"}},
		{file("unmarked.csv", inUTF16(list)[2:]), "--lenient", []string{"UTF-16", "--encoding utf-16le"}},
		{file("prefixed.txt", "SMTP:ann@x OK\n"), "--lenient", []string{`"smtp:"`, "remove that; nothing was changed; use --format text"}},
		{file("text.csv", "ann@x OK\n"), "--lenient", []string{"--format text"}},
		{file("list.xlsx", "PK\x03\x04"), "--lenient", []string{"workbook"}},
		{exchange, "--lenient", []string{"--columns PrimarySmtpAddress"}},
		{file("rules.csv", "192.0.2.0/24,OK\n"), "--type=pcre", []string{"fixed keys"}},
		{file("networks.txt", "192.0.2.0/24\n"), "--type=cidr", []string{"--value REJECT"}},
		{file("groups.csv", "Group,Member\nteam@x,a@x\nteam@x,b@x\n"), "--merge", []string{"--duplicates join"}},
	} {
		n.Fails(cli.ExitData, c.words, "table", "import", "refused", c.path, c.flag)
	}
	n.Fails(cli.ExitUsage, []string{"the text format"}, "table", "import", "refused", exchange, "--format", "text", "--columns", "1")
	n.OK("table", "import", "odd", file("odd.csv", "a,b c\n"), "--format", "text")
	n.Finds("odd", "a,b", "c")
	n.Run("table", "import", "blocked", file("blocked.txt", "192.0.2.0/24 ; spam\n"), "--type", "cidr", "--value", "REJECT")
	n.Finds("blocked", "192.0.2.7", "REJECT")
	n.Finds("groups", "team@x", "a@x, b@x, c@x")
	n.Finds("staff", "ann@x", "250 known, thanks")
}
