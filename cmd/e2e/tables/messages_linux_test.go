package tables

import (
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
)

// TestMessages_StrayText ensures that a check names what an editor or a habit has put into a file, and shows no password.
func TestMessages_StrayText(t *testing.T) {
	t.Parallel()
	const services = "smtp inet n - n - - smtpd\ncleanup unix n - n - 0 cleanup\n"
	for _, test := range []struct{ mainCF, sqlCF, want string }{
		{mainCF: "relay_domains\u00a0= a.example", want: "no-break space (U+00A0) is part of the name"},
		{mainCF: "relay_domains =\u00a0a.example", want: "no-break space (U+00A0) is part of the value of relay_domains"},
		{mainCF: "relay_domains = a.example,\n\u00a0b.example", want: "has a no-break space"},
		{mainCF: `myorigin = "example.com"`, want: "pair of quotes is part of the value of myorigin"},
		{mainCF: `compatibility_level = "3.6"`, want: "pair of quotes"},
		{sqlCF: `password = "hunter2"`, want: "sql.cf:1: the pair of quotes is part of the value of password"},
		{sqlCF: "password = hunter2 # old", want: "text from # onward is part of the value of password"},
		{sqlCF: "hosts =\u00a0db", want: "no-break space (U+00A0) is part of the value of hosts"},
		{sqlCF: "hosts = db\rpassword = hunter2\r", want: "carriage return"},
	} {
		dir := t.TempDir()
		sqlCF := filepath.Join(dir, "sql.cf")
		clitest.WriteFile(t, sqlCF, []byte(test.sqlCF))
		clitest.WriteFile(t, filepath.Join(dir, "master.cf"), []byte(services))
		clitest.WriteFile(t, filepath.Join(dir, "main.cf"), []byte("virtual_alias_maps = mysql:"+sqlCF+"\n"+test.mainCF+"\n"))
		result := clitest.NewCLI(t, dir).Run("check", "--offline", "--config-dir", dir)
		if said := result.Out + result.Err; !strings.Contains(said, test.want) || strings.Contains(said, "hunter2") {
			t.Errorf("%q %q: want %q, and no password:\n%s", test.mainCF, test.sqlCF, test.want, said)
		}
	}
}

// TestMessages_EmptyMasterCF ensures that a master.cf without services fails the check.
func TestMessages_EmptyMasterCF(t *testing.T) {
	t.Parallel()
	for _, masterCF := range []string{"", "# only a comment\n"} {
		dir := t.TempDir()
		clitest.WriteFile(t, filepath.Join(dir, "main.cf"), []byte("myhostname = mx.example.com\n"))
		clitest.WriteFile(t, filepath.Join(dir, "master.cf"), []byte(masterCF))
		result := clitest.NewCLI(t, dir).Run("check", "--offline", "--config-dir", dir)
		if result.Code != 1 || !strings.Contains(result.Out, "master.cf has no services") {
			t.Errorf("%q: %+v", masterCF, result)
		}
	}
}

// TestMessages_Terminal ensures that only a terminal gets wrapped messages and escaped changes of direction.
func TestMessages_Terminal(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	const columns = 50
	wrapped := n.RunOnWindow(columns, "", "status", "-o", "json").Out
	piped := n.Run("status", "-o", "json").Err
	if strings.Count(piped, "\n") != 1 || !strings.Contains(piped, "for JSON, use --json") || !strings.Contains(wrapped, "For JSON, use --json") {
		t.Errorf("on a terminal:\n%s\nin a pipe:\n%s", wrapped, piped)
	}
	for line := range strings.SplitSeq(wrapped, "\n") {
		if utf8.RuneCountInString(line) > columns {
			t.Errorf("the line is too wide: %s", line)
		}
	}

	const reversed = "ann@\u202emoc.elpmaxe"
	n.OK("table", "create", "t")
	n.OK("put", "t", "k", reversed)
	if shown := n.RunOnTerminal("", "get", "t", "k").Out; shown != `ann@\u202emoc.elpmaxe`+"\n" {
		t.Errorf("a terminal shows %q", shown)
	}
	if got := n.OK("get", "t", "k"); got != reversed+"\n" {
		t.Errorf("a pipe gets %q", got)
	}
}

// TestMessages_WrappedResults ensures that the sentences which put and check print only on a terminal fit its width.
func TestMessages_WrappedResults(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.RunIn("team@example.com ann@example.com, bob@example.com\n", "table", "import", "t", "-")
	dir := t.TempDir()
	clitest.WriteFile(t, filepath.Join(dir, "master.cf"), []byte("cleanup unix n - n - 0 cleanup\n"))
	clitest.WriteFile(t, filepath.Join(dir, "main.cf"),
		[]byte("compatibility_level = 3.6\nmyhostname = mx.example.com\nmydestination =\nalias_maps =\nlocal_recipient_maps =\n"))

	const columns = 60
	for want, args := range map[string][]string{
		"postraft undo --index": {"put", "t", "team@example.com", "carol@example.com"},
		"No problems":           {"check", "--offline", "--config-dir", dir},
	} {
		shown := n.RunOnWindow(columns, "", args...).Out
		clitest.Has(t, shown, want)
		for line := range strings.SplitSeq(shown, "\n") {
			if clitest.IsTooWide(line, columns) && !strings.Contains(line, dir) {
				t.Errorf("the line is too wide: %s", line)
			}
		}
	}
}

// TestMessages_SourceWithStrayText ensures that the failure of a source names its likely cause.
func TestMessages_SourceWithStrayText(t *testing.T) {
	kit.NeedPostfixCommands(t)
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "sql.cf")
	clitest.WriteFile(t, file, []byte("hosts = unix:"+dir+"/socket\nuser = \"mail\"\ndbname = mail\nquery = SELECT v FROM t WHERE k = '%s'\n"))
	result := clitest.NewCLI(t, dir).Run("source", "check", "mysql:"+file)
	if strings.Count(result.Err, "the pair of quotes is part of the value of user") != 1 {
		t.Errorf("want the cause once: %s", result.Err)
	}
}
