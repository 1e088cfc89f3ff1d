package tmp

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	command "postraft/cmd/internal/cli"
)

// TestSource_Check ensures that source check names the keys for which a source and Postfix answer differently by the same file.
// It also ensures that the check, the status and the log name a setting that has no effect.
func TestSource_Check(t *testing.T) {
	t.Parallel()
	site, pg, n := newSite(t), startPostgreSQL(t), startAgent(t)
	pg.exec("CREATE TABLE alias (address text PRIMARY KEY, goto text, active bool)",
		"INSERT INTO alias SELECT 'u' || n || '@x', 'box' || n, n <> 7 FROM generate_series(1, 20001) n", "ANALYZE alias")
	check := func(more string, args ...string) []string {
		file := pg.write("pgsql.cf", "hosts = "+pg.address+"\nuser = mail\npassword = "+serverPassword+"\ndbname = postgres\n"+
			"query = SELECT goto FROM alias WHERE address = '%s' AND active\n"+more+"\n")
		past := time.Now().Add(-time.Hour) // Postfix waits for files that are being written to
		if err := os.Chtimes(file, past, past); err != nil {
			t.Fatal(err)
		}
		return append([]string{"source", "check", "--config-dir", site, "pgsql:" + file}, args...)
	}
	has(t, n.ok(check("")...), "20000 entries", "7000 keys asked", "all answers are equal")
	r := n.run(check("dump_query = SELECT address, replace(goto, '3', '4') FROM alias WHERE length(address) = 4", "u10@x")...)
	has(t, r.out, "9 entries", `"u7@x": Postfix says nothing, the source says "box7"`,
		`"u3@x": Postfix says "box3", the source says "box4"`, `"u10@x": Postfix says "box10", the source says nothing`)
	if r.code != 1 {
		t.Errorf("exit code %d", r.code)
	}
	n.fails(command.ExitUsage, []string{"mysql:FILE"}, "source", "check", "command:/bin/true")
	n.fails(command.ExitConfig, []string{"no such file"}, "source", "check", "--config-dir", site, "ldap:"+site+"/none")

	const exceeds = "dump_query = SELECT 'hidden@x', goto FROM alias WHERE address IN ('u1@x', 'u2@x')\nexpansion_limit = "
	args := check(exceeds + "1")
	has(t, n.run(args...).out, "notice: expansion_limit = 1")
	n = startAgent(t, "--source", "t="+args[len(args)-1])
	n.finds("t", "hidden@x", "box1,box2")
	for _, told := range []string{n.ok("status"), n.child.out.String()} {
		if !strings.Contains(told, "expansion_limit = 1") || strings.Contains(told, "hidden@x") {
			t.Errorf("want the setting and no key: %s", told)
		}
	}
	check(exceeds + "2")
	n.ok("source", "sync", "t")
	if out := n.ok("status"); strings.Contains(out, "expansion_limit") {
		t.Errorf("with a higher limit: %s", out)
	}
}

// TestSource_Loss ensures that the status and the log warn when a reading removes more than a tenth of a table, and that the
// command in the warning brings the entries back.
func TestSource_Loss(t *testing.T) {
	t.Parallel()
	s := &slowSource{t: t, dir: shortDir(t)}
	rows := func(count int) {
		text := ""
		for i := range count {
			text += fmt.Sprintf("k%d v\n", i)
		}
		s.write("text", text)
	}
	rows(100)
	n := startAgent(t, "--source", "t={command:/bin/cat "+s.dir+"/text}", "--source-interval", "1h")
	n.finds("t", "k99", "v")
	rows(90)
	n.ok("source", "sync", "t")
	rows(60)
	n.ok("source", "sync", "t", "--dry-run")
	if out := n.ok("status"); strings.Contains(out, "removed") {
		t.Errorf("after a tenth and a dry run: %s", out)
	}
	n.ok("source", "sync", "t")
	n.ok("source", "sync", "t")
	out := n.ok("status")
	command := regexp.MustCompile(`WARNING: .*removed 30 of 90 entries.*postraft (.* --force)`).FindStringSubmatch(out)
	if command == nil {
		t.Fatalf("no warning: %s", out)
	}
	n.ok(strings.Fields(command[1])...)
	n.finds("t", "k89", "v")
	if log := n.child.out.String(); !regexp.MustCompile("WARN.*" + command[1]).MatchString(log) {
		t.Errorf("log: %s", log)
	}
}
