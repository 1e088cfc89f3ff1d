package tmp

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	command "postraft/cmd/internal/cli"

	"golang.org/x/sys/unix"

	"postraft/dict/testkit"
)

// missingWarning matches the warning about a table that Postfix asks for in vain. Its groups are the table and the command that
// helps.
var missingWarning = regexp.MustCompile(`(?m)^WARNING: Postfix asks for table (\S+), which does not exist.*: postraft (.*)$`)

// TestMissingTable_IsTold ensures that the status, /readyz and the metrics name each table that Postfix asks for in vain, until
// the command that they tell has brought it back. The node stays ready: a misspelt name must not take all relays out of service.
func TestMissingTable_IsTold(t *testing.T) {
	t.Parallel()
	dir, address := shortDir(t), testkit.FreePort(t)
	socket := filepath.Join(dir, "proxymap")
	n := startAgent(t, "--http", address, "--proxymap-socket", socket, "--mail-version", "3.7",
		"--proxy-read-maps", "proxy:raft:dropped proxy:raft:renamed proxy:raft:misspelt")
	postfix := dialProxymap(t, socket)
	for _, table := range []string{"dropped", "renamed"} {
		if r := n.runIn("a 1\n", "table", "import", table, "-"); r.code != 0 {
			t.Fatal(r.err)
		}
	}
	n.ok("table", "drop", "dropped")
	n.ok("table", "rename", "renamed", "first")
	n.ok("table", "rename", "first", "second")
	for table, command := range map[string]string{
		"dropped":  `table restore dropped --at-version \d+`,
		"renamed":  `table rename second renamed`,
		"misspelt": `table import misspelt FILE`,
		"denied":   "",
	} {
		postfix.ask("request", "lookup", "table", "raft:"+table, "flags", "0", "key", "a")
		said := missingWarning.FindStringSubmatch(n.ok("status"))
		ready, metrics := fetch(t, "http://"+address+"/readyz"), fetch(t, "http://"+address+"/metrics")
		if command == "" {
			if said != nil || ready != "ready\n" || strings.Contains(metrics, "postraft_table_missing") {
				t.Errorf("a table that is not approved is told: %q %s", said, ready)
			}
			continue
		}
		if said == nil || said[1] != table || !regexp.MustCompile("^"+command+"$").MatchString(said[2]) {
			t.Errorf("status does not tell of table %s: %q", table, said)
			continue
		}
		if !strings.HasPrefix(ready, "ready\nwarning: Postfix asks for table "+table) {
			t.Errorf("/readyz says %q", ready)
		}
		if metric := fmt.Sprintf("\npostraft_table_missing{table=%q} 1\n", table); !strings.Contains(metrics, metric) {
			t.Errorf("there is no metric %s", metric)
		}
		if r := n.runIn("a 1\n", strings.Fields(strings.Replace(said[2], "FILE", "-", 1))...); r.code != 0 {
			t.Errorf("the command for table %s fails: %s", table, r.err)
		}
		if got := postfix.lookup("raft:"+table, "a"); got != "status=0 value=1" {
			t.Errorf("lookup in table %s after that: %s", table, got)
		}
		if ready := fetch(t, "http://"+address+"/readyz"); ready != "ready\n" {
			t.Errorf("/readyz after that: %s", ready)
		}
	}
}

// terminal returns the two ends of a new terminal: that of its user, and that of a program.
func terminal(t *testing.T) (user, program *os.File) {
	t.Helper()
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { user.Close() })
	number, err := unix.IoctlGetInt(int(user.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(user.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { program.Close() })
	return user, program
}

// TestTableDrop_Used ensures that a table that Postfix asks any relay for is not dropped or renamed unnoticed: a script is
// warned, and a person at a terminal is asked.
func TestTableDrop_Used(t *testing.T) {
	t.Parallel()
	relays := newRelays(t, 2, "secret")
	socket := filepath.Join(shortDir(t), "proxymap")
	relays[1].args = append(relays[1].args, "--proxymap-socket", socket, "--approve-all-raft", "--mail-version", "3.7")
	for _, r := range relays {
		r.start()
	}
	for _, r := range relays {
		r.waitFor(r.name+" is ready", func(s map[string]any) bool { return s["ready"] == true && s["leader"] != "" })
	}
	n := relays[0]
	for _, table := range []string{"unused", "a", "b", "c"} {
		n.ok("table", "create", table)
	}
	postfix := dialProxymap(t, socket)
	for _, table := range []string{"a", "b", "c"} {
		postfix.lookup("raft:"+table, "k")
	}
	for _, args := range [][]string{{"table", "rename", "unused", "other"}, {"table", "drop", "other"}} {
		n.ok(args...) // no warning
	}
	for _, args := range [][]string{{"table", "rename", "a", "a2"}, {"table", "drop", "b"}} {
		want := regexp.MustCompile(`^postraft: warning: Postfix asks for table ` + args[2] + ` on n2 \(proxymap, \d+s ago\)[^\n]*\n$`)
		if r := n.run(args...); r.code != 0 || !want.MatchString(r.err) {
			t.Errorf("%v: %+v, want %s", args, r, want)
		}
	}
	user, program := terminal(t)
	if err := user.SetReadDeadline(time.Now().Add(testkit.Patience)); err != nil {
		t.Fatal(err)
	}
	in := bufio.NewReader(user)
	ask := func(answer string, args ...string) result {
		t.Helper()
		var said output
		config := command.Config{Stdin: program, Stdout: program, Stderr: &said, Environ: []string{"POSTRAFT_RUN_DIR=" + n.runDir}}
		if answer != "" {
			if _, err := io.WriteString(user, answer+"\n"); err != nil {
				t.Fatal(err)
			}
		}
		code := command.Run(t.Context(), args, config)
		fmt.Fprintln(program, "end")
		var out strings.Builder
		for !strings.HasSuffix(out.String(), "end\r\n") {
			line, err := in.ReadString('\n')
			if err != nil {
				t.Fatal(err)
			}
			out.WriteString(line)
		}
		return result{code, out.String(), said.String()}
	}
	if r := ask("no", "table", "drop", "c"); r.code != command.ExitUsage || !strings.Contains(r.err, "nothing was changed") ||
		!strings.Contains(r.out, "on n2 (proxymap, ") {
		t.Errorf("a person who says no: %+v", r)
	}
	n.ok("table", "info", "c")
	if r := ask("yes", "table", "rename", "c", "d"); r.code != 0 || !strings.Contains(r.out, "c: renamed") {
		t.Errorf("a person who says yes: %+v", r)
	}
	if r := ask("", "table", "rename", "d", "c", "--yes"); r.code != 0 || strings.Contains(r.out, "Type yes") {
		t.Errorf("--yes: %+v", r)
	}
}
