package tables

// These tests show the everyday commands on a terminal of 80 columns.

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// A desk is a person at a terminal, with an agent whose table "virtual" has one entry.
type desk struct {
	*clitest.Node
	t   *testing.T
	dir string // stands for DIR in command lines
}

func newDesk(t *testing.T, agentArgs ...string) desk {
	d := desk{Node: clitest.StartAgent(t, agentArgs...), t: t, dir: kit.ShortDir(t)}
	d.Must("info@example.com ann@example.com\n", "table", "import", "virtual", "-")
	return d
}

// sees runs a command line, checks its exit code and its whole screen, and returns that screen. In want, "..." stands for
// any text, and white space for any white space.
func (d desk) sees(line string, code int, want string) string {
	d.t.Helper()
	result := d.RunOnWindow(80, "", strings.Fields(strings.ReplaceAll(line, "DIR", d.dir))...)
	progressBars := regexp.MustCompile(".*\r")
	screen := progressBars.ReplaceAllString(result.Out, "")
	wantFit(d.t, screen, 80)
	text := strings.Join(strings.Fields(screen), " ")
	pattern := strings.ReplaceAll(regexp.QuoteMeta(strings.Join(strings.Fields(want), " ")), `\.\.\.`, ".*")
	if result.Code != code || !regexp.MustCompile("^"+pattern+"$").MatchString(text) {
		d.t.Errorf("%s: exit %d with\n%s\nwant %d with\n%s", line, result.Code, screen, code, want)
	}
	return screen
}

func manyEntries(count int) string {
	var text strings.Builder
	for i := range count {
		fmt.Fprintf(&text, "user%d@example.com ann@example.com\n", i)
	}
	return text.String()
}

// TestEveryday_Confirmations ensures that each change confirms itself, and that the command which it names undoes it.
func TestEveryday_Confirmations(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.OK("token", "create", "desk", "--table", "virtual")
	d.OK("table", "create", "spare")
	version := d.Object("table", "info", "virtual")["version"]
	d.OK("put", "virtual", "jobs@example.com", "bob@example.com")
	clitest.WriteFile(t, filepath.Join(d.dir, "more"), []byte(manyEntries(7)))
	state := func() string {
		var tables []struct {
			Name     string
			Settings any
		}
		d.Document(&tables, "table", "list")
		return fmt.Sprint(tables) + d.Run("list", "virtual").Out + d.OK("token", "list")
	}

	withoutExactRedo := map[string]string{
		"table set virtual --max-entries 1":                "virtual: added ... in 1 entry of virtual, and restored its previous limits.",
		"token set desk --write --all-tables --expires 1h": "Saved the rights of token desk. desk: may read; ...",
	}

	before := state()
	for _, test := range []struct{ line, want string }{
		{"undo virtual jobs@example.com", "Undid change ..., so virtual has no entry for jobs@example.com."},
		{"put virtual Help@example.com bob@example.com", "Added help@example.com to virtual."},
		{"put virtual info@example.com bob@example.com", "Changed info@example.com in virtual (was ann@example.com)."},
		{"put virtual info@example.com --member bob@example.com", "Changed info@example.com in virtual: added bob@example.com."},
		{"delete virtual info@example.com", "Deleted info@example.com from virtual."},
		{"replace ann@example.com eve@example.com", "... Changed 1 entry."},
		{"ban virtual x REJECT --for 1h --jail j --host h", "Banned x in virtual for 1h."},
		{"table import virtual DIR/more --merge", "Imported ... into virtual: 7 added."},
		{"table import new DIR/more", "Imported ... into new: 7 added."},
		{fmt.Sprint("table restore virtual --at-version ", version), "Restored virtual to change ...: 1 removed."},
		{"table set virtual --max-staleness 1h", "table virtual ... Changed the settings of virtual."},
		{"table set virtual --max-entries 1", "...Changed the settings of virtual."},
		{"table create new", "Created table new (proxy:raft:new in main.cf)."},
		{"table rename spare new", "Renamed table spare to new (proxy:raft:new in main.cf)."},
		{"table drop virtual", "Dropped table virtual."},
		{"token set desk --write --all-tables --expires 1h", "Saved the rights of token desk."},
	} {
		screen := d.sees(test.line, cli.ExitOK, test.want+" To undo: postraft ...")
		if state() == before {
			t.Errorf("%s has changed nothing", test.line)
		}
		undo := clitest.UndoArguments(screen)
		d.sees(undo, cli.ExitOK, cmp.Or(withoutExactRedo[test.line], "... To undo: postraft ..."))
		if after := state(); after != before {
			t.Fatalf("%s and %s leave\n%s\nwant\n%s", test.line, undo, after, before)
		}
	}
	d.sees("put virtual info@example.com ann@example.com", cli.ExitOK, "Nothing was changed, because info@example.com already has that value.")
	d.sees("put virtual info@example.com --member ann@example.com", cli.ExitOK, "... already has those members.")
	d.sees("put virtual info@example.com ann@example.com --note hi", cli.ExitOK, `Changed ... to ann@example.com [note "hi"]. ...`)
	warning := ""
	if kit.HasPostfix() {
		warning = "postraft: warning: no relay uses the new table more; ..."
	}
	undo := clitest.UndoArguments(d.sees("apply DIR", cli.ExitOK, "... Applied the directory. "+warning+" To undo: ..."))
	d.sees(undo, cli.ExitOK, `more: deleted user0@example.com ... more: deleted user4@example.com and 2 more
		Undid change ... in 7 entries of more, and dropped more. To undo: ...`)
}

// TestEveryday_Snapshots ensures that snapshots are reported without digests, and that a restore names the tables that it would drop.
func TestEveryday_Snapshots(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.sees("snapshot save DIR/backup", cli.ExitOK, "Saved 1 table with 1 entry to .../backup, and verified the snapshot.")
	d.sees("snapshot inspect DIR/backup", cli.ExitOK, "Verified ... TABLE TYPE ENTRIES virtual hash 1")
	d.OK("table", "create", "partners")
	d.sees("snapshot restore DIR/backup", cli.ExitUsage,
		`... Restore virtual on all nodes, and drop the table partners? Type yes: This was not confirmed with "yes", so nothing was changed.`)
	warning := ""
	if !kit.HasPostfix() {
		warning = "postraft: warning: could not check for problems, ... Postfix configuration"
	}
	d.sees("snapshot restore DIR/backup --yes", cli.ExitOK,
		"... Restored virtual, and dropped the table partners. "+warning+" To undo: postraft undo --index ...")
}

// TestEveryday_History ensures that the history of a table lists its changes newest first, and counts a large one completely.
func TestEveryday_History(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.Must(manyEntries(30), "table", "import", "virtual", "-", "--merge")
	d.Must(manyEntries(37), "table", "import", "virtual", "-", "--merge")
	d.OK("put", "virtual", "help@example.com", "bob@example.com")
	d.OK("delete", "virtual", "help@example.com")
	d.sees("history virtual", cli.ExitOK, `CHANGE WHEN WHO WHAT
		... deleted help@example.com (was bob@example.com)
		... added help@example.com: bob@example.com
		... entries: 7 added (import)
		... saved a new version of the table (import)
		... created the table (import)
		... postraft table restore virtual --at-version CHANGE --run-dir `+d.RunDir)
	d.sees("history --limit 3", cli.ExitOK, "CHANGE WHEN WHO TABLE WHAT ... virtual entries: 7 added (import) There are older changes. ...")
	d.sees("history virtual help@example.com", cli.ExitOK,
		"... deleted ... added ... postraft undo virtual help@example.com --index CHANGE --run-dir "+d.RunDir)
	d.sees("history virtual nobody", cli.ExitOK, "No changes were found. ...")
}

// TestEveryday_Lists ensures that lists say what a table is for, and keep identifiers for --verbose.
func TestEveryday_Lists(t *testing.T) {
	kit.NeedPostfixCommands(t)
	t.Parallel()
	dir := kit.ShortDir(t)
	clitest.WriteFile(t, filepath.Join(dir, "master.cf"), []byte("smtp inet n - n - - smtpd\ncleanup unix n - n - 0 cleanup\n"))
	clitest.WriteFile(t, filepath.Join(dir, "main.cf"),
		[]byte("virtual_alias_domains =\nvirtual_alias_maps = proxy:raft:virtual\nsmtpd_sender_restrictions = check_sender_access proxy:raft:senders\n"))
	d := newDesk(t, "--postfix-config", dir, "--source", "senders={command:/bin/echo spam.example REJECT}")
	d.Finds("senders", "spam.example", "REJECT")
	d.Must(manyEntries(1200), "table", "import", "unused", "-")
	awaitText(t, d.Node, "virtual_alias_maps", "table", "list")

	d.sees("table list", cli.ExitOK, `
		TABLE    TYPE  ENTRIES  USED BY              SOURCE
		senders  hash  1        check_sender_access  command
		unused   hash  1,200    -                    -
		virtual  hash  1        virtual_alias_maps   -`)
	d.sees("table list --verbose", cli.ExitOK, "... USED BY ... BYTES VERSION DIGEST ...")
	d.sees("members list", cli.ExitOK, "NAME ROLE LEADER ALIVE ADDRESS VERSION n1 voter leader alive ...")
	d.sees("members list --verbose", cli.ExitOK, "... n1/...")
}

// TestEveryday_Merge ensures that merge says what has become of an edit, and that a held one comes with both decisions.
func TestEveryday_Merge(t *testing.T) {
	t.Parallel()
	postfix := kit.NewPostfix(t)
	file := postfix.File("staff")
	postfix.Write("master.cf", "smtp inet n - n - - smtpd\nproxymap unix - - n - - proxymap\nproxywrite unix - - n - 1 proxymap\n")
	postfix.Write("main.cf", postfix.BaseSettings()+"alias_maps =\nvirtual_alias_domains =\nvirtual_alias_maps = hash:"+file+"\n")
	edit := func(count int) {
		postfix.Write("staff", manyEntries(count))
		postfix.MustRun("postmap", "hash:"+file)
	}
	edit(3)
	d := newDesk(t, "--postfix-config", postfix.Config())
	d.sees("merge", cli.ExitOK, "This relay has no migrated files, so there is nothing to merge.")
	d.OK("adopt", "--apply", "--yes", "--config-dir", postfix.Config())
	d.sees("merge", cli.ExitOK, "There is no edit to merge in "+file+".")
	d.sees("merge "+file+"s", cli.ExitUsage, "... is not a migrated file on this relay...")

	edit(4)
	d.sees("merge "+file, cli.ExitOK, "Merged "+file+` into staff: 1 added, 0 changed, 0 deleted.
		added: "user3@example.com" ...To undo: postraft undo --index ...`)
	edit(1)
	d.sees("merge staff", 1, "... The edit of "+file+` is held, because the file has lost more than half of its entries.
		A merge would change the table staff: 0 added, 0 changed, 3 deleted.
		deleted: "user1@example.com", "user2@example.com", "user3@example.com" ...
		If the file is right: postraft merge --force ...
		If the table is right: postraft merge --discard ...`)
	d.sees("merge --force", cli.ExitOK, "Merged "+file+" into staff: 0 added, 0 changed, 3 deleted. ... To undo: postraft undo ...")
	d.sees("merge --discard", cli.ExitOK, "... No version was held, so there was nothing to discard.")
}

// TestEveryday_Route ensures that a trace says in a sentence which rules it has not checked.
func TestEveryday_Route(t *testing.T) {
	t.Parallel()
	dir := kit.ShortDir(t)
	clitest.WriteFile(t, filepath.Join(dir, "main.cf"), []byte("compatibility_level = 3.6\nmyhostname = mx.example.com\nrelay_domains = example.com\n"+
		"smtpd_sender_restrictions = check_sender_access inline:{spam.example=REJECT}\n"))
	shown := clitest.NewCLI(t, dir).RunOnWindow(80, "", "route", "ann@example.com", "--offline", "--config-dir", dir).Out
	clitest.Has(t, shown, "could change the result: check_sender_access.", "--from")
}

// awaitText repeats a command on a terminal until it shows a text.
func awaitText(t *testing.T, n *clitest.Node, text string, args ...string) {
	t.Helper()
	testkit.Eventually(t, text, func() error {
		if shown := n.RunOnTerminal("", args...).Out; !strings.Contains(shown, text) {
			return fmt.Errorf("%v shows %s", args, shown)
		}
		return nil
	})
}

// TestEveryday_Mistakes ensures that a mistake gets one sentence and at most one hint.
func TestEveryday_Mistakes(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.sees("get virtual x", cli.ExitNotFound, `There is no entry for "x" in virtual.`)
	d.sees("delete virtual x", cli.ExitNotFound, `There is no entry for "x" in virtual, so nothing was changed.`)
	d.sees("put virtua a b", cli.ExitData, `There is no table "virtua", so nothing was changed. You may mean "virtual".`)
	d.sees("history other", cli.ExitData, `There is no table "other". List the tables with: postraft table list`)
	d.sees("table create virtual", cli.ExitData, `There is already a hash table "virtual", so nothing was changed.`)
	d.sees("table import virtual DIR/none", cli.ExitData, "The change was not saved, because there is no file or directory .../none.")
	d.sees("table import virtual "+os.DevNull, cli.ExitData,
		"The change was not saved, because table virtual would lose 1 of 1 entries. The input has no entries, ... use --force.")
	d.sees("undo --index x", cli.ExitUsage, `"x" is not valid for --index, which takes a whole number. See: postraft undo --help`)
	d.sees("undo 7", cli.ExitUsage, "Name the change ... You may mean: postraft undo --index 7 --run-dir "+d.RunDir)
	d.sees("snapshot inspect "+os.DevNull, cli.ExitData, "The file is damaged, or is not a snapshot. Give a file ...")
	d.OK("table", "create", "clients", "--type", "cidr")
	d.sees("put clients 192.0.2.7/24 OK", cli.ExitData, `The change was not saved, because the key "192.0.2.7/24" is not a network,
		which the cidr table clients needs. You may mean 192.0.2.0/24 or 192.0.2.7.`)
	d.sees("lsit", cli.ExitUsage, `There is no command "postraft lsit". You may mean "postraft list TABLE".`)
	d.sees("remove n9", cli.ExitNotFound, "The cluster has no member with that name. List the members with: postraft members")
	d.sees("join ./invitation", cli.ExitTempFail, `The argument "./invitation" is a file name, ... postraft init --join ./invitation`)
	d.sees("join "+d.Gossip, cli.ExitOK, "Nothing was changed, because ... is this node's own address. ...")

	stopped := clitest.NewRelays(t, 1, "secret")[0]
	d.sees("join "+stopped.Gossip, cli.ExitTempFail, "Error: the port of ... is closed, ... the agent on that host is running.")
}

// TestEveryday_NoQuorum ensures that a write names the loss of the quorum as its cause.
func TestEveryday_NoQuorum(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	nodes := clitest.StartRelays(t, 2)
	nodes[0].OK("table", "create", "t")
	nodes[1].Child.End(syscall.SIGKILL)
	awaitText(t, nodes[0], "The change was not saved, because only 1 of 2 voters can be reached. See: postraft status\n",
		"put", "t", "k", "v", "--timeout", "500ms")
}

// TestEveryday_Capitals ensures that a miss names --no-fold exactly if the key exists with capitals, also for a script.
func TestEveryday_Capitals(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.OK("put", "virtual", "Ann.Lee@example.com", "ann@example.com", "--no-fold")
	for _, command := range []string{"get", "delete"} {
		for key, exists := range map[string]bool{"Ann.Lee@example.com": true, "ann.lee@example.com": true, "Lee@example.com": false} {
			r := d.Run(command, "virtual", key)
			if r.Code != cli.ExitNotFound || r.Out != "" || strings.Contains(r.Err, "--no-fold") != exists {
				t.Errorf("%s %s: %+v", command, key, r)
			}
		}
		d.sees(command+" virtual ann.lee@example.com", cli.ExitNotFound, `There is no entry ... "Ann.Lee@example.com" and add --no-fold.`)
	}
}

// TestEveryday_ControlCharacters ensures that no screen passes on the control characters of a key or a value.
func TestEveryday_ControlCharacters(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	const text = "a\x1b]0;title\a\u009b\u202eb"
	for _, args := range [][]string{
		{"get", "virtual", text}, {"delete", "virtual", text}, {"put", "virtual", text, text}, {"put", "virtual", text, "other"},
		{"undo", "virtual", text}, {"delete", "virtual", text}, {"history"}, {"history", "virtual", text},
	} {
		shown := d.RunOnWindow(80, "", args...).Out
		if strings.ContainsAny(shown, "\x1b\a\u009b\u202e") || !strings.Contains(shown, `a\x1b]0;title`) {
			t.Errorf("%q shows %q", args, shown)
		}
	}
}
