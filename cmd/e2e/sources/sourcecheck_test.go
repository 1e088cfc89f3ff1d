package sources

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
)

// TestSource_Check ensures that source check names the keys for which a source and Postfix answer differently by the same file.
// It also ensures that the check, the status and the log name a setting that has no effect.
func TestSource_Check(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	site, pg, n := newSite(t), sqlkit.StartPostgreSQL(t), clitest.StartAgent(t)
	pg.Exec("CREATE TABLE alias (address text PRIMARY KEY, goto text, active bool)",
		"INSERT INTO alias SELECT 'u' || n || '@x', 'box' || n, n <> 7 FROM generate_series(1, 20001) n", "ANALYZE alias")
	check := func(more string, args ...string) []string {
		file := pg.WriteFile("pgsql.cf", "hosts = "+pg.Address+"\nuser = mail\npassword = "+clitest.ServerPassword+"\ndbname = postgres\n"+
			"query = SELECT goto FROM alias WHERE address = '%s' AND active\n"+more+"\n")
		past := time.Now().Add(-time.Hour) // Postfix waits for files that are being written to
		if err := os.Chtimes(file, past, past); err != nil {
			t.Fatal(err)
		}
		return append([]string{"source", "check", "--config-dir", site, "pgsql:" + file}, args...)
	}
	clitest.Has(t, n.OK(check("")...), "20000 entries", "7001 keys asked", "all answers are equal")
	r := n.Run(check("dump_query = SELECT address, replace(goto, '3', '4') FROM alias WHERE length(address) = 4", "u10@x")...)
	clitest.Has(t, r.Out, "9 entries", `"u7@x": Postfix says nothing, the source says "box7"`,
		`"u3@x": Postfix says "box3", the source says "box4"`, `"u10@x": Postfix says "box10", the source says nothing`)
	if r.Code != 1 {
		t.Errorf("exit code %d", r.Code)
	}
	n.Fails(cli.ExitUsage, []string{"mysql:FILE"}, "source", "check", "command:/bin/true")
	n.Fails(cli.ExitConfig, []string{"no such file"}, "source", "check", "--config-dir", site, "ldap:"+site+"/none")

	const exceeds = "dump_query = SELECT 'hidden@x', goto FROM alias WHERE address IN ('u1@x', 'u2@x')\nexpansion_limit = "
	args := check(exceeds + "1")
	clitest.Has(t, n.Run(args...).Out, "notice: expansion_limit = 1")
	n = clitest.StartAgent(t, "--source", "t="+args[len(args)-1])
	n.Finds("t", "hidden@x", "box1,box2")
	n.WaitFor("the notice", func(status map[string]any) bool { return strings.Contains(fmt.Sprint(status), "expansion_limit = 1") })
	testkit.Eventually(t, "the notice is logged", func() error { return n.Said("expansion_limit = 1") })
	for _, told := range []string{n.OK("status"), n.Child.Out.String()} {
		if !strings.Contains(told, "expansion_limit = 1") || strings.Contains(told, "hidden@x") {
			t.Errorf("want the setting and no key: %s", told)
		}
	}
	check(exceeds + "2")
	n.OK("source", "sync", "t")
	if out := n.OK("status"); strings.Contains(out, "expansion_limit") {
		t.Errorf("with a higher limit: %s", out)
	}
}

// TestSource_Loss ensures that the status and the log warn when a sync removes more than a tenth of a table, and that the
// command in the warning brings the entries back.
func TestSource_Loss(t *testing.T) {
	t.Parallel()
	s := &slowSource{t: t, dir: kit.ShortDir(t)}
	rows := func(count int) {
		text := ""
		for i := range count {
			text += fmt.Sprintf("k%d v\n", i)
		}
		s.write("text", text)
	}
	rows(100)
	n := clitest.StartAgent(t, "--source", "t={command:/bin/cat "+s.dir+"/text}", "--source-interval", "1h")
	n.Finds("t", "k99", "v")
	rows(90)
	n.OK("source", "sync", "t")
	rows(60)
	n.OK("source", "sync", "t", "--dry-run")
	if out := n.OK("status"); strings.Contains(out, "removed") {
		t.Errorf("after a tenth and a dry run: %s", out)
	}
	n.OK("source", "sync", "t")
	n.OK("source", "sync", "t")
	out := n.OK("status")
	command := regexp.MustCompile(`WARNING: .*removed 30 of 90 entries.*postraft (.* --force)`).FindStringSubmatch(out)
	if command == nil {
		t.Fatalf("no warning: %s", out)
	}
	n.OK(strings.Fields(command[1])...)
	n.Finds("t", "k89", "v")
	testkit.Eventually(t, "the log has the warning", func() error {
		if log := n.Child.Out.String(); !regexp.MustCompile("WARN.*" + command[1]).MatchString(log) {
			return fmt.Errorf("log: %s", log)
		}
		return nil
	})

	n.OK("source", "sync", "t", "--force")
	if out := n.OK("status"); strings.Contains(out, "has lost entries") {
		t.Errorf("after the loss was accepted: %s", out)
	}
}

// TestSource_Nothing ensures that a source without an entry makes no table either, unless its command prints a comment.
func TestSource_Nothing(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	pg := sqlkit.StartPostgreSQL(t)
	file := pg.WriteFile("pgsql.cf", "hosts = "+pg.Address+"\nuser = mail\npassword = "+clitest.ServerPassword+"\ndbname = postgres\n"+
		"dump_query = SELECT 'a', 'b' WHERE false\n")
	n := clitest.StartAgent(t, "--source", "silent={command:/bin/true} purpose={command:/bin/echo # nobody} rows=pgsql:"+file,
		"--source-interval", "1s")
	testkit.Eventually(t, "the comment makes a table", func() error {
		if r := n.Run("table", "info", "purpose"); r.Code != cli.ExitOK {
			return errors.New(r.Err)
		}
		return nil
	})
	for table, source := range map[string]string{"silent": "command:/bin/true", "rows": "pgsql:" + file} {
		n.Warns("table "+table+" is not synchronized from "+source, "the table does not exist", "postraft table create")
		n.Fails(cli.ExitData, []string{"the table does not exist", "postraft table create"}, "source", "sync", table)
	}
	if out := n.OK("table", "list"); strings.Contains(out, "silent") || strings.Contains(out, "rows") {
		t.Errorf("the tables: %s", out)
	}
	n.OK("table", "create", "silent")
	n.OK("table", "create", "rows")
	n.Warns()
}
