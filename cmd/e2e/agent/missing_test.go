package agent

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// missingWarning matches the warning about a table that Postfix asks for in vain. Its groups are the table and the command that
// helps.
var missingWarning = regexp.MustCompile(`(?m)^WARNING: Postfix looks up table (\S+), which does not exist.*?: postraft ([^;\n]*)`)

// TestMissingTable_IsTold ensures that the status, /readyz and the metrics name each table that Postfix asks for in vain, until
// the command that they tell has brought it back. The node stays ready: a misspelt name must not take all relays out of service.
func TestMissingTable_IsTold(t *testing.T) {
	t.Parallel()
	dir, address := kit.ShortDir(t), testkit.FreePort(t)
	socket := filepath.Join(dir, "proxymap")
	n := clitest.StartAgent(t, "--http", address, "--proxymap-socket", socket, "--mail-version", "3.7",
		"--proxy-read-maps", "proxy:raft:dropped proxy:raft:renamed proxy:raft:misspelt")
	awaitStart(t, n.Child)
	postfix := clitest.DialProxymap(t, socket)
	for _, table := range []string{"dropped", "renamed"} {
		if r := n.RunIn("a 1\n", "table", "import", table, "-"); r.Code != 0 {
			t.Fatal(r.Err)
		}
	}
	n.OK("table", "drop", "dropped")
	n.OK("table", "rename", "renamed", "first")
	n.OK("table", "rename", "first", "second")
	for table, command := range map[string]string{
		"dropped":  `table restore dropped --at-version \d+`,
		"renamed":  `table rename second renamed`,
		"misspelt": `table import misspelt FILE`,
	} {
		postfix.Ask("request", "lookup", "table", "raft:"+table, "flags", "0", "key", "a")
		said := missingWarning.FindStringSubmatch(n.OK("status"))
		ready, metrics := clitest.Fetch(t, "http://"+address+"/readyz"), clitest.Fetch(t, "http://"+address+"/metrics")
		if said == nil || said[1] != table || !regexp.MustCompile("^"+command+"$").MatchString(said[2]) {
			t.Errorf("status does not tell of table %s: %q", table, said)
			continue
		}
		if !strings.HasPrefix(ready, "ready\nwarning: Postfix looks up table "+table) {
			t.Errorf("/readyz says %q", ready)
		}
		if metric := fmt.Sprintf("\npostraft_table_missing{table=%q} 1\n", table); !strings.Contains(metrics, metric) {
			t.Errorf("there is no metric %s", metric)
		}
		if r := n.RunIn("a 1\n", strings.Fields(strings.Replace(said[2], "FILE", "-", 1))...); r.Code != 0 {
			t.Errorf("the command for table %s fails: %s", table, r.Err)
		}
		if got := postfix.Lookup("raft:"+table, "a"); got != "status=0 value=1" {
			t.Errorf("lookup in table %s after that: %s", table, got)
		}
		if ready := clitest.Fetch(t, "http://"+address+"/readyz"); ready != "ready\n" {
			t.Errorf("/readyz after that: %s", ready)
		}
	}

	postfix.Ask("request", "lookup", "table", "raft:denied", "flags", "0", "key", "a")
	if status := n.OK("status"); missingWarning.MatchString(status) || !strings.Contains(status, "list proxy:raft:denied") {
		t.Errorf("a table that is not approved must be told as such, and not as missing:\n%s", status)
	}
}

// TestTableDrop_Used ensures that a table that Postfix asks any relay for is not dropped or renamed unnoticed: a script is
// warned, and a person at a terminal is asked.
func TestTableDrop_Used(t *testing.T) {
	t.Parallel()
	relays := clitest.NewRelays(t, 2, "secret")
	socket := filepath.Join(kit.ShortDir(t), "proxymap")
	relays[1].Args = append(relays[1].Args, "--proxymap-socket", socket, "--approve-all-raft", "--mail-version", "3.7")
	for _, r := range relays {
		r.Start()
	}
	for _, r := range relays {
		r.WaitFor(r.Name+" is ready", func(s map[string]any) bool { return s["ready"] == true && s["leader"] != "" })
	}
	n := relays[0]
	for _, table := range []string{"unused", "a", "b", "c"} {
		n.OK("table", "create", table)
	}
	postfix := clitest.DialProxymap(t, socket)
	for _, table := range []string{"a", "b", "c"} {
		postfix.Lookup("raft:"+table, "k")
	}
	for _, args := range [][]string{{"table", "rename", "unused", "other"}, {"table", "drop", "other"}} {
		n.OK(args...) // no warning
	}
	for _, args := range [][]string{{"table", "rename", "a", "a2"}, {"table", "drop", "b"}} {
		want := regexp.MustCompile(`^postraft: warning: Postfix looks up table ` + args[2] + ` on n2 \(proxymap, \d+s ago\)[^\n]*\n$`)
		if r := n.Run(args...); r.Code != 0 || !want.MatchString(r.Err) {
			t.Errorf("%v: %+v, want %s", args, r, want)
		}
	}
	if r := n.RunOnTerminal("no", "table", "drop", "c"); r.Code != cli.ExitUsage || !strings.Contains(r.Out, "nothing was changed") ||
		!strings.Contains(r.Out, "on n2 (proxymap, ") {
		t.Errorf("a person who says no: %+v", r)
	}
	n.OK("table", "info", "c")
	if r := n.RunOnTerminal("yes", "table", "rename", "c", "d"); r.Code != 0 || !strings.Contains(r.Out, "Renamed table c to d") {
		t.Errorf("a person who says yes: %+v", r)
	}
	if r := n.RunOnTerminal("", "table", "rename", "d", "c", "--yes"); r.Code != 0 || strings.Contains(r.Out, "Type yes") {
		t.Errorf("--yes: %+v", r)
	}
}
