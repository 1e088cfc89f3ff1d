package tables

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// A tableDir is a directory of tables.
type tableDir struct {
	t    *testing.T
	path string
}

func newTableDir(t *testing.T, namesAndTexts ...string) tableDir {
	dir := tableDir{t: t, path: t.TempDir()}
	dir.write(namesAndTexts...)
	return dir
}

func (d tableDir) write(namesAndTexts ...string) {
	for i := 0; i < len(namesAndTexts); i += 2 {
		clitest.WriteFile(d.t, filepath.Join(d.path, namesAndTexts[i]), []byte(namesAndTexts[i+1]))
	}
}

// succeed runs a command that must exit 0, and returns all that it prints.
func succeed(t *testing.T, c clitest.CLI, args ...string) string {
	t.Helper()
	result := c.Run(args...)
	if result.Code != cli.ExitOK {
		t.Fatalf("%q: %+v", args, result)
	}
	return result.Out + result.Err
}

// applyDir applies a directory that must change something, and returns the index of the change.
func applyDir(t *testing.T, c clitest.CLI, dir tableDir, flags ...string) string {
	t.Helper()
	out := succeed(t, c, append([]string{"apply", dir.path}, flags...)...)
	_, rest, found := strings.Cut(out, "undo --index ")
	if !found {
		t.Fatalf("apply has changed nothing: %s", out)
	}
	return strings.Fields(rest)[0]
}

// refuseDir applies a directory that must be refused with these words, and must change nothing.
func refuseDir(t *testing.T, c clitest.CLI, dir tableDir, code int, words ...string) string {
	t.Helper()
	before := c.Everything()
	result := c.Run("apply", dir.path)
	if result.Code != code || c.Everything() != before {
		t.Fatalf("want exit code %d and no change, got %+v", code, result)
	}
	clitest.Has(t, result.Err, words...)
	return result.Err
}

func TestApply_IsOneChange(t *testing.T) {
	t.Parallel()
	c := clitest.StartAgent(t).CLI
	succeed(t, c, "table", "create", "other")
	empty := c.Everything()
	dir := newTableDir(t,
		"virtual", "# ticket 7\ninfo@example.com ann\n#old@example.com bob\nsales@example.com bob\n",
		"clients.cidr", "192.0.2.0/24 REJECT\n",
		"local.aliases", "root: ann\n",
		"README.md", "no table")
	clitest.Has(t, succeed(t, c, "apply", dir.path, "--dry-run"), "virtual\tinfo@example.com\t(none) -> ann", "virtual: created, 2 added", "dry run")
	if c.Everything() != empty {
		t.Fatal("the dry run has changed the tables")
	}

	index := applyDir(t, c, dir)
	if got := c.OK("table", "export", "virtual", "--notes"); got != "# ticket 7\ninfo@example.com\tann\nsales@example.com\tbob\n" {
		t.Errorf("the table is %q", got)
	}
	history := c.OK("history")
	clitest.Has(t, c.OK("apply", dir.path), "no changes", "have no file: other")
	if result := c.Object("apply", dir.path); result["changed"] != false || c.OK("history") != history {
		t.Errorf("a second run has changed something: %v", result)
	}
	succeed(t, c, "undo", "--index", index)
	if got := c.Everything(); got != empty {
		t.Errorf("after the undo of the creation: %s", got)
	}
	applyDir(t, c, dir)

	// This change edits, replaces rules and creates, beside temporary entries.
	succeed(t, c, "put", "virtual", "sales@example.com", "carol", "--expires", "1h")
	succeed(t, c, "put", "clients", "198.51.100.1", "REJECT", "--expires", "1h")
	first := c.Everything()
	dir.write("virtual", "# new\ninfo@example.com ann\nsales@example.com dave\n", "clients.cidr", "192.0.2.0/25 REJECT\n", "new.regexp", "/x/ OK\n")
	index = applyDir(t, c, dir)
	if got := c.OK("table", "export", "virtual", "--notes"); strings.Contains(got, "ticket") || !strings.Contains(got, "dave") {
		t.Errorf("the table is %q", got)
	}
	clitest.Has(t, c.OK("get", "virtual", "sales@example.com")+c.OK("get", "clients", "198.51.100.1"), "carol", "REJECT")
	succeed(t, c, "undo", "--index", index)
	if got := c.Everything(); got != first {
		t.Errorf("after the undo:\n%s\nwant:\n%s", got, first)
	}
	clitest.Has(t, c.OK("list", "virtual", "--long"), "ticket 7")
	clitest.Has(t, c.OK("history", "virtual", "sales@example.com"), " apply ", " undo ")

	// The undo has restored the base too, so the same files deploy their edits again.
	applyDir(t, c, dir)
	clitest.Has(t, c.OK("table", "export", "virtual")+c.OK("table", "export", "clients"), "dave", "192.0.2.0/25")
}

func TestApply_RefusesAsAWhole(t *testing.T) {
	t.Parallel()
	c := clitest.StartAgent(t).CLI
	applyDir(t, c, newTableDir(t, "a", "k 1\n", "rules.regexp", "/x/ OK\n", "z", "k 1\n"))
	for _, test := range []struct{ name, text, want string }{
		{"z", "k 1\nlonely\n", "z: line 2"},
		{"z", "", "would delete 1 of 1"},
		{"z", "root: ann\n", "z.aliases"},
		{"new", "", "no entries"},
		{"new", "192.0.2.0/24 REJECT\n198.51.100.0/24 REJECT\n", ".cidr"},
		{"new.csv", "key,value,expires\nk,v,7d\n", "write a date"},
		{"rules.pcre", "/x/ OK\n", "is of type regexp"},
		{"a.csv", "k,2\n", "both for table a"},
	} {
		refuseDir(t, c, newTableDir(t, "a", "k 2\n", test.name, test.text), cli.ExitData, test.want)
	}
	refuseDir(t, c, newTableDir(t, "README", "nothing"), cli.ExitData, "no file")
}

func TestApply_KeepsChangesOfOthers(t *testing.T) {
	t.Parallel()
	c := clitest.StartAgent(t).CLI
	dir := newTableDir(t, "virtual", "a 1\nb 1\nc 1\nd 1\n", "clients.cidr", "192.0.2.0/24 REJECT\n")
	applyDir(t, c, dir)
	succeed(t, c, "put", "virtual", "added", "2")
	succeed(t, c, "put", "virtual", "a", "2")
	succeed(t, c, "delete", "virtual", "b")
	succeed(t, c, "put", "virtual", "c", "1", "--note", "ask ann")
	succeed(t, c, "put", "clients", "198.51.100.0/24", "OK")
	dir.write("virtual", "a 1\nb 1\nc 1\nd 3\n")
	for range 2 {
		clitest.Has(t, succeed(t, c, "apply", dir.path),
			"added was added by", "a was changed by", "b was deleted by", "c was changed by", `the rule 198.51.100.0/24`)
	}
	if got := c.OK("table", "export", "virtual", "--notes"); got != "a\t2\nadded\t2\n# ask ann\nc\t1\nd\t3\n" {
		t.Errorf("the table is %q", got)
	}
	var reply api.ApplyReply
	if err := json.Unmarshal([]byte(c.Run("apply", dir.path, "--json").Out), &reply); err != nil || len(reply.Kept) != 5 {
		t.Errorf("the JSON lists %v: %v", reply.Kept, err)
	}

	// Only a key that both sides have changed differently is refused, and a put settles that.
	dir.write("virtual", "a 3\nc 1\nd 4\n")
	refusal := refuseDir(t, c, dir, cli.ExitNotFound, "have changed 1 entry", "virtual: a was changed by", "postraft put")
	if strings.Contains(refusal, "--force") || strings.Contains(refusal, "virtual: b") {
		t.Errorf("the refusal is: %s", refusal)
	}
	clitest.Has(t, succeed(t, c, "apply", dir.path, "--dry-run"), "would be refused", "virtual: a was changed by")
	c.Fails(cli.ExitNotFound, []string{"virtual: a was"}, "apply", dir.path, "--force", "--keep-modified")
	succeed(t, c, "put", "virtual", "a", "3")
	applyDir(t, c, dir)

	// The override of a safety check keeps the changes of others.
	dir.write("clients.cidr", "")
	refuseDir(t, c, dir, cli.ExitData, "would delete 1 of 1", "--force --keep-modified")
	applyDir(t, c, dir, "--force", "--keep-modified")
	clitest.Has(t, c.OK("get", "clients", "198.51.100.1"), "OK")

	applyDir(t, c, dir, "--force")
	if got := c.OK("table", "export", "virtual", "--notes") + c.OK("table", "export", "clients"); got != "a\t3\nc\t1\nd\t4\n" {
		t.Errorf("after --force, the tables are %q", got)
	}
}

// TestApply_OriginalNames ensures that a file goes to the table that a migration has named after it, and that an export still does.
func TestApply_OriginalNames(t *testing.T) {
	t.Parallel()
	c := clitest.StartAgent(t).CLI
	succeed(t, c, "table", "create", "clients.cidr", "--type", "cidr")
	succeed(t, c, "table", "create", "clients.regexp", "--type", "regexp")
	succeed(t, c, "table", "create", "header_checks", "--type", "pcre")
	dir := newTableDir(t, "clients.cidr", "192.0.2.0/24 REJECT\n", "clients.regexp", "/x/ OK\n", "header_checks", "/y/ HOLD\n")
	applyDir(t, c, dir)
	clitest.Has(t, c.OK("get", "clients.cidr", "192.0.2.1")+c.OK("get", "header_checks", "y"), "REJECT", "HOLD")

	exported := filepath.Join(t.TempDir(), "tables")
	succeed(t, c, "table", "export", "--all", exported)
	clitest.Has(t, c.OK("apply", exported), "no changes")
	c.Fails(cli.ExitData, []string{"already has the file clients.cidr"}, "table", "export", "--all", dir.path)

	succeed(t, c, "table", "create", "clients", "--type", "cidr")
	clitest.Has(t, succeed(t, c, "apply", newTableDir(t, "clients.cidr", "192.0.2.1 OK\n").path), "clients: 1 added", "clients.cidr.cidr")
}

func TestExportAll_AppliesWithoutChange(t *testing.T) {
	t.Parallel()
	c := clitest.StartAgent(t).CLI
	applyDir(t, c, newTableDir(t, "virtual", "a 1\n", "clients.cidr", "# c\n192.0.2.0/24 REJECT\n", "h.pcre", "/x/ OK\n",
		"odd.cidr.csv", "key,value\nk,v\n", "x.md.csv", "key,value\nk,v\n", "local.aliases", "root: ann, \"|/bin/x y\"\n"))
	for _, args := range [][]string{
		{"table", "create", "empty"},
		{"table", "create", "norules", "--type", "regexp"},
		{"table", "create", "cache", "--max-entries", "10"},
		{"token", "create", "reader"},
		{"put", "virtual", "b", "2", "--note", "ann@example.com bob@example.com"},
		{"put", "virtual", "Capital", "2", "--no-fold", "--note", "odd"},
		{"put", "virtual", "b", "3", "--expires", "1h"},
		{"put", "odd.cidr", "k", "3", "--expires", "1h", "--note", "for now"},
		{"put", "clients", "198.51.100.0/24", "OK", "--note", "partner"},
		{"put", "clients", "203.0.113.1", "REJECT", "--expires", "1h"},
	} {
		succeed(t, c, args...)
	}
	dir := filepath.Join(t.TempDir(), "tables")
	for range 2 {
		clitest.Has(t, succeed(t, c, "table", "export", "--all", dir), "have a source: cache", `will not read the entry "Capital"`)
		clitest.Has(t, c.OK("apply", dir), "no changes", "have no file: cache\n")
	}
}

// TestApply_Killed ensures that each node has all of an apply or none of it, whenever the agent that has received it is killed.
func TestApply_Killed(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	relays := clitest.StartRelays(t, 3)
	dir := newTableDir(t)
	write := func(round int) {
		var text strings.Builder
		for i := range testkit.Size(3000, 20_000) {
			fmt.Fprintf(&text, "user%d@example.com %0100d\n", i, round)
		}
		dir.write("large", text.String(), "rules.regexp", fmt.Sprintf("/./ %d\n", round), fmt.Sprint("new", round), "k v\n")
	}
	write(0)
	began := time.Now()
	applyDir(t, relays[0].CLI, dir, "--timeout", "50s")
	duration := time.Since(began)

	rounds := testkit.Size(1, 30)
	for round := 1; round <= rounds; round++ {
		write(round)
		victim := relays[round%len(relays)]
		client := clitest.StartChild(t, []string{"POSTRAFT_RUN_DIR=" + victim.RunDir}, "apply", dir.path)
		time.Sleep(3 * duration * time.Duration(round) / time.Duration(rounds+1))
		victim.Kill()
		client.End(syscall.SIGKILL)
		victim.Start()

		for _, relay := range relays {
			testkit.Eventually(t, relay.Name+" lists its tables", func() error {
				infos, err := relay.Admin(2 * time.Second).Tables(t.Context())
				if err != nil {
					return err
				}
				versions := map[string]uint64{}
				for _, info := range infos {
					versions[info.Name] = info.Version
				}
				created := max(versions[fmt.Sprint("new", round-1)], versions[fmt.Sprint("new", round)])
				if versions["large"] != created || versions["rules"] != created {
					t.Fatalf("round %d: %s has a part of the change: %v", round, relay.Name, versions)
				}
				return nil
			})
		}
		succeed(t, victim.CLI, "apply", dir.path, "--timeout", "50s")
	}
}
