package tables

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/dict/base/testkit"
)

// firstDayHints has, for each exit code, mistaken command lines and a part of the hint that each must get.
var firstDayHints = map[int]map[string]string{
	cli.ExitUsage: {
		"import t FILE":                "table import",
		"import t FILE --merge":        "table import",
		"improt t FILE":                "table import",
		"help import":                  "table import",
		"help mirrors":                 "MIRRORS in postraft-proxymap(8)",
		"leave --apply":                "adopt --leave --apply",
		"export virtual":               "table export",
		"create t":                     "table create",
		"restore FILE":                 "snapshot restore",
		"sync virtual":                 "source sync",
		"backup":                       "snapshot save",
		"add virtual a b":              "postraft put",
		"rm virtual a":                 "postraft delete",
		"lookup a":                     "postraft get",
		"search a":                     "postraft find",
		"tables":                       "table list",
		"postmap FILE":                 "table import",
		"reload":                       "at once",
		"restart":                      "systemctl restart",
		"logs":                         "journalctl",
		"demo":                         "postraft dev --demo",
		"rollback":                     "postraft undo",
		"migrate":                      "postraft adopt",
		"nodes":                        "postraft members",
		"test a@example.com":           "postraft route",
		"block 192.0.2.1":              "REJECT",
		"table delete virtual":         "table drop",
		"table get virtual a":          "postraft get TABLE KEY",
		"table show virtual":           "postraft list",
		"table virtual":                "create, diff",
		"token remove desk":            "token revoke",
		"snapshot create":              "snapshot save",
		"source add t":                 "source check",
		"-q a hash:virtual":            "postraft get",
		"-s hash:virtual":              "postraft list",
		"status -json":                 "--json",
		"put virtual a b --ttl 1h":     "--expires",
		"put virtual a b --comment c":  "--note",
		"put virtual a b --dryrun":     "--dry-run",
		"put virtual a -all":           "before the arguments",
		"get --table virtual a":        "as an argument",
		"table import t FILE --append": "--merge",
		"table drop virtual -y":        "--yes",
		"adopt --dry-run":              "without --apply",
		"get virtual a explain":        "--explain",
		"put virtual a b, c":           "quotes",
		"put virtual a":                "separate arguments",
		"remove virtual a":             "postraft delete",
		"delete virtual":               "table drop",
		"delete virtual a b":           "--member",
		"list":                         "table list",
		"list virtual a":               "--prefix",
		"get a@example.com":            "postraft find",
		"find virtual a":               "--table",
		"table export virtual out":     ">FILE",
		"table import FILE":            "both the table and the file",
		"table set virtual a b":        "postraft put",
		"table drop virtual a":         "postraft delete",
		"invite mx2":                   "init --join",
		"undo":                         "postraft history",
	},
	cli.ExitData: {
		"history 192.0.2.1":                              "postraft find",
		"history a@example.com":                          "postraft find",
		"get a@example.com virtual":                      "comes first",
		"get hash:/etc/postfix/virtual a":                "mean \"virtual\"",
		"get virtual.db a":                               "mean \"virtual\"",
		"get virtaul a":                                  "mean \"virtual\"",
		"get transport_maps a":                           "postconf",
		"put senders a b":                                "table create",
		"table import hash:virtual2 FILE":                "plain name",
		"table create hash:senders":                      "plain name",
		"table create t --type lmdb":                     "--type hash",
		"table import FILE virtual":                      "comes first",
		"table import t hash:FILE":                       "without its type",
		"table import t mysql:FILE":                      "source check",
		"table import t FILE.db":                         "postmap -s hash:",
		"table import t FILE.db --lenient --format text": "postmap -s hash:",
		"table diff virtual FILE.db":                     "postmap -s hash:",
		"apply FILE":                                     "table import",
	},
	cli.ExitNotFound: {
		"remove a@example.com": "postraft delete",
		"list example.com":     "postraft find",
	},
}

// TestFirstDay_Hints ensures that a mistake gets its hint in one line of standard error, and has no other effect.
func TestFirstDay_Hints(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.OK("table", "create", "virtual")
	file := filepath.Join(t.TempDir(), "text")
	clitest.WriteFile(t, file, []byte("a b\n"))
	clitest.WriteFile(t, file+".db", append(make([]byte, 12), 0x61, 0x15, 0x06, 0x00))

	before := n.OK("table", "list")
	for code, hints := range firstDayHints {
		for line, hint := range hints {
			r := n.Run(strings.Fields(strings.ReplaceAll(line, "FILE", file))...)
			n.Failed(r, code, []string{hint}, line)
			if r.Out != "" || strings.Count(r.Err, "\n") != 1 {
				t.Errorf("%s prints more than one error: %+v", line, r)
			}
		}
	}
	if after := n.OK("table", "list"); after != before {
		t.Errorf("the mistakes have changed the tables:\n%s", after)
	}

	r := n.RunIn("hosts = db\nquery = SELECT 1\n", "table", "import", "t", "-")
	n.Failed(r, cli.ExitOK, []string{"warning", "source check"}, "import of a query file")
}

// TestFirstDay_History ensures that a pipe gets each change of a table's entries, also those of a restore, with a number for --at-version.
func TestFirstDay_History(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.OK("table", "create", "virtual")
	n.OK("put", "virtual", "bob@example.com", "bob@example.net")
	n.OK("delete", "virtual", "bob@example.com")
	changesOfBob := func() [][]string {
		return regexp.MustCompile(`(?m)^(\d+) +\S+ +(\w+) .*bob@example.com`).FindAllStringSubmatch(n.OK("history", "virtual"), -1)
	}

	changes := changesOfBob()
	if len(changes) != 2 || changes[0][2] != "delete" || changes[1][2] != "put" {
		t.Fatalf("the changes are %q", changes)
	}
	n.OK("table", "restore", "virtual", "--at-version", changes[1][1])
	clitest.Has(t, n.OK("get", "virtual", "bob@example.com"), "bob@example.net")
	if changes := changesOfBob(); len(changes) != 3 {
		t.Errorf("after the restore, the changes are %q", changes)
	}
}

// TestFirstDay_UndoOfEviction ensures that undo does not deny an eviction that the history lists, but says what to undo instead.
func TestFirstDay_UndoOfEviction(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	n := clitest.StartAgent(t)
	n.OK("table", "create", "cache", "--expire-after", "1s")
	n.OK("put", "cache", "a", "1")

	deletion := regexp.MustCompile(`(?m)^(\d+) +\S+ +delete `)
	var match []string
	n.WaitFor("the eviction", func(map[string]any) bool {
		match = deletion.FindStringSubmatch(n.OK("history"))
		return match != nil
	})
	n.Fails(cli.ExitUsage, []string{"is an eviction", "table set"}, "undo", "--index", match[1])
}
