package tables

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// mailSiteMainCF relays example.com, with its aliases and recipients in raft tables.
const mailSiteMainCF = `compatibility_level = 3.6
myhostname = mx.example.com
mydestination =
alias_maps =
local_recipient_maps =
virtual_alias_maps = proxy:raft:aliases
relay_domains = example.com
relay_recipient_maps = proxy:raft:recipients
`

const mailSiteMasterCF = `smtp inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
proxymap unix - - n - 1 postraft_proxymap
relay unix - - n - - smtp
`

// writeOldFile writes a file that Postfix's programs read without waiting for it to settle.
func writeOldFile(t *testing.T, path, text string) {
	t.Helper()
	old := time.Now().Add(-time.Hour)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(path, old, old); err != nil {
		t.Fatal(err)
	}
}

// startEmptyMailSite starts an agent for mailSiteMainCF. dir takes the files of Postfix.
func startEmptyMailSite(t *testing.T, dir string, args ...string) *clitest.Node {
	kit.NeedPostfixCommands(t)
	writeOldFile(t, filepath.Join(dir, "main.cf"), mailSiteMainCF)
	writeOldFile(t, filepath.Join(dir, "master.cf"), mailSiteMasterCF)
	return clitest.StartAgent(t, append(args, "--postfix-config", dir)...)
}

// startMailSite is startEmptyMailSite with the recipients ann and bob.
func startMailSite(t *testing.T, dir string, args ...string) *clitest.Node {
	n := startEmptyMailSite(t, dir, args...)
	if r := n.RunIn("ann@example.com OK\nbob@example.com OK\n", "table", "import", "recipients", "-"); r.Code != 0 || r.Err != "" {
		t.Fatalf("import: %+v", r)
	}
	return n
}

// TestProblems_Commands ensures that every changing command reports its problems, has a dry run, and obeys the policy.
func TestProblems_Commands(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	dir := kit.ShortDir(t)
	config := filepath.Join(dir, "postraft.cf")
	writeOldFile(t, config, "")
	n := startMailSite(t, dir, "--config", config)
	createUsedTable(t, n, "aliases")
	if r := n.Run("check", "--json"); r.Code != 0 || r.Err != "" || !strings.Contains(r.Out, `"problems": []`) {
		t.Errorf("a sound site gives %+v", r)
	}

	r := n.Run("put", "aliases", "sales@example.com", "bbo@example.com")
	if r.Code != 0 || r.Out != "" || !strings.Contains(r.Err, "did you mean bob@example.com?") {
		t.Errorf("a mistyped recipient gives %+v", r)
	}
	if r := n.Run("check", "aliases"); r.Code != 1 || !strings.Contains(r.Out, "sales@example.com leads to bbo@example.com") {
		t.Errorf("check gives %+v", r)
	}
	snapshot, text := filepath.Join(dir, "snapshot"), filepath.Join(dir, "text")
	n.OK("snapshot", "save", snapshot)
	writeOldFile(t, text, n.OK("table", "export", "aliases"))
	var broken struct{ Version json.Number }
	n.Document(&broken, "table", "info", "aliases")
	n.OK("put", "aliases", "sales@example.com", "bob@example.com")
	n.OK("table", "set", "aliases", "--on-problem", "refuse")
	n.OK("table", "set", "recipients", "--on-problem", "refuse")

	before := n.Everything()
	for _, command := range [][]string{
		{"put", "aliases", "sales@example.com", "sales@example.com"},
		{"delete", "recipients", "bob@example.com"},
		{"replace", "bob@example.com", "gone@example.com"},
		{"undo", "aliases", "sales@example.com"},
		{"table", "import", "aliases", text},
		{"table", "restore", "aliases", "--at-version", broken.Version.String()},
		{"snapshot", "restore", snapshot},
		{"table", "drop", "aliases"},
		{"table", "rename", "aliases", "other"},
	} {
		for flag, code := range map[string]int{"--dry-run": cli.ExitOK, "--dry-run=false": cli.ExitData} {
			r := n.Run(append(command, flag, "--json")...)
			var review api.Review
			err := json.Unmarshal([]byte(r.Out), &review)
			if err != nil || r.Code != code || len(review.Problems) != 1 || !strings.Contains(r.Err, review.Problems[0].Message) {
				t.Errorf("%v %s gives %+v, %v", command, flag, r, err)
			}
		}
		r := n.Run(append(command, "--dry-run")...)
		if !strings.Contains(r.Out+r.Err, "bob@example.com") || !strings.Contains(r.Err, "would be refused") {
			t.Errorf("the dry run of %v gives %+v", command, r)
		}
	}
	if n.Everything() != before {
		t.Error("a refusal or a dry run has changed a table")
	}

	want := "aliases\tsales@example.com\tbob@example.com -> ann@example.com\nmail for sales@example.com\n" +
		"  before: Accepted for bob@example.com and handed over by SMTP to example.com.\n" +
		"  after:  Accepted for ann@example.com and handed over by SMTP to example.com.\ndry run: nothing was changed\n"
	if got := n.OK("put", "aliases", "sales@example.com", "ann@example.com", "--dry-run"); got != want {
		t.Errorf("a dry run prints\n%s, want\n%s", got, want)
	}
	n.Fails(cli.ExitData, []string{"absent"}, "put", "absent", "key", "value", "--dry-run")
	n.Fails(cli.ExitNotFound, nil, "delete", "aliases", "absent", "--dry-run")
	if r := n.Run("delete", "recipients", "bob@example.com", "--force"); r.Code != 0 || !strings.Contains(r.Err, "sales@example.com") {
		t.Errorf("a forced change gives %+v", r)
	}

	writeOldFile(t, config, "no_such_setting = 1\n")
	if r := n.Run("check"); r.Code != 1 || !strings.Contains(r.Out, "no_such_setting") {
		t.Errorf("an invalid postraft.cf gives %+v", r)
	}
}

// TestProblems_BackgroundJobs ensures that a bad source or watched file leaves a table with the policy "refuse" as it is,
// and raises a warning and the metric behind the alert PostraftTaskFails, without a key in the log.
func TestProblems_BackgroundJobs(t *testing.T) {
	t.Parallel()
	for setting, args := range map[string]func(file string) []string{
		"watch_file": func(file string) []string { return []string{"--watch-file", "aliases=" + file} },
		"source": func(file string) []string {
			return []string{"--source", "aliases=command:" + file + ".sh", "--source-interval", "1s"}
		},
	} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			dir := kit.ShortDir(t)
			file := filepath.Join(dir, "aliases")
			writeOldFile(t, file, "sales@example.com bob@example.com\n")
			if err := os.WriteFile(file+".sh", []byte("#!/bin/sh\nexec /bin/cat "+file+"\n"), 0o755); err != nil {
				t.Fatal(err)
			}
			address := testkit.FreePort(t)
			n := startMailSite(t, dir, append(args(file), "--http", address)...)
			n.Finds("aliases", "sales@example.com", "bob@example.com")
			n.OK("table", "set", "aliases", "--on-problem", "refuse")

			writeOldFile(t, file, "sales@example.com nobody@example.com\n")
			if setting == "source" {
				n.Warns("1 problem (unknown-recipient)", "--dry-run")
			} else {
				n.WarnsOfFile("1 problem (unknown-recipient)")
			}
			n.Finds("aliases", "sales@example.com", "bob@example.com")
			resp, err := http.Get("http://" + address + "/metrics")
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			metrics, err := io.ReadAll(resp.Body)
			if err != nil || !strings.Contains(string(metrics), `postraft_tasks_failing{setting="`+setting+`"} 1`) {
				t.Errorf("the metrics do not show the failure: %v", err)
			}
			if log := n.Child.Out.String(); strings.Contains(log, "@example.com") {
				t.Errorf("the log names an entry:\n%s", log)
			}
		})
	}
}

// TestProblems_WithoutPostfix ensures that a node without a Postfix configuration says so once, and works.
func TestProblems_WithoutPostfix(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t, "--postfix-config", kit.ShortDir(t))
	n.OK("table", "create", "aliases")
	for _, step := range []struct {
		args    string
		notices int
	}{
		{"put aliases a@example.com b@example.com", 1},
		{"put aliases c@example.com d@example.com", 0},
		{"delete aliases a@example.com --dry-run", 1},
	} {
		// n.Run would hide the notice on a host that has no Postfix at all.
		command := clitest.StartChild(t, nil, append(strings.Fields(step.args), "--run-dir", n.RunDir)...)
		code := command.Exit()
		output := command.Out.String()
		if code != 0 || strings.Count(output, "could not check") != step.notices {
			t.Errorf("%s exits %d with %q, want %d notices", step.args, code, output, step.notices)
		}
	}
	if r := n.Run("check"); r.Code != 1 || !strings.HasSuffix(r.Out, "[unchecked]\n") {
		t.Errorf("check must not pass without having checked anything: %+v", r)
	}
}

// TestProblems_LocalTables ensures that a change is refused for what check would then report in a table that is not a raft table.
func TestProblems_LocalTables(t *testing.T) {
	t.Parallel()
	kit.NeedPostfixCommands(t)
	dir := kit.ShortDir(t)
	writeOldFile(t, dir+"/virtual", "desk@example.com ann@example.com\n@example.org all@far.test\n")
	local := strings.NewReplacer("proxy:raft:aliases", "texthash:"+dir+"/virtual", "= example.com", "= example.com example.org")
	writeOldFile(t, dir+"/main.cf", local.Replace(mailSiteMainCF))
	writeOldFile(t, dir+"/master.cf", mailSiteMasterCF+"smtp unix - - n - - smtp\n")
	n := clitest.StartAgent(t, "--postfix-config", dir)
	createUsedTable(t, n, "recipients")
	n.OK("table", "set", "recipients", "--on-problem", "refuse")
	n.OK("put", "recipients", "ann@example.com", "OK")

	for command, place := range map[string]string{"delete recipients ann@example.com": "virtual:1", "put recipients bob@example.org OK": "virtual:2"} {
		if r := n.Run(strings.Fields(command)...); r.Code != cli.ExitData || !strings.Contains(r.Err, place) {
			t.Errorf("%s: %+v", command, r)
		}
	}
}

// TestProblems_UndoOfRestore ensures that the commands which a restore prints revert it, although its tables depend on each other.
func TestProblems_UndoOfRestore(t *testing.T) {
	t.Parallel()
	n := startMailSite(t, kit.ShortDir(t))
	createUsedTable(t, n, "aliases")
	n.OK("table", "set", "aliases", "--on-problem", "refuse")
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	n.OK("snapshot", "save", snapshot)
	n.OK("put", "recipients", "eve@example.com", "OK")
	n.OK("put", "aliases", "info@example.com", "eve@example.com")

	restoreAndUndo := func() {
		t.Helper()
		restored := n.Run("snapshot", "restore", snapshot)
		commands := regexp.MustCompile(`(?m)^  postraft (.*)`).FindAllStringSubmatch(restored.Err, -1)
		if restored.Code != 0 || len(commands) == 0 {
			t.Fatalf("restore: %+v", restored)
		}
		for _, command := range commands {
			if undone := n.Run(strings.Fields(command[1])...); undone.Code != 0 {
				t.Fatalf("%s: %+v", command[1], undone)
			}
		}
		clitest.Has(t, n.OK("get", "aliases", "info@example.com"), "eve@example.com")
		n.OK("get", "recipients", "eve@example.com")
	}
	restoreAndUndo()

	// The restore drops this table, and the same command must bring it back.
	n.OK("table", "create", "newer")
	n.OK("put", "newer", "key", "value")
	restoreAndUndo()
	n.OK("get", "newer", "key")
}

// createUsedTable creates an empty table in which Postfix already expects recipients. That must succeed, with a warning.
func createUsedTable(t *testing.T, n *clitest.Node, table string) {
	t.Helper()
	if r := n.Run("table", "create", table); r.Code != cli.ExitOK || !strings.Contains(r.Err, "table "+table+" is empty") {
		t.Fatalf("table create %s: %+v", table, r)
	}
}
