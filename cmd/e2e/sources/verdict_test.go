package sources

// These tests keep what "postraft status" shows on a terminal in testdata/verdict. The files have no wrapped lines, because the length of
// a temporary path varies. After a deliberate change, run the tests with UPDATE_GOLDEN=1, and read the difference.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"unicode/utf8"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// withoutVariables replaces what differs between two runs.
func withoutVariables(screen string) string {
	for _, variable := range []struct{ pattern, name string }{
		{pattern: `(\d{4}-\d\d-\d\d )?\d\d:\d\d:\d\d`, name: "TIME"},
		{pattern: `127\.0\.0\.1:\d+`, name: "127.0.0.1:PORT"},
		{pattern: `/\S*/(etc|run)/`, name: "DIR/"},
		{pattern: `--run-dir \S+`, name: "--run-dir DIR"},
		{pattern: `(?m)^(Agent .*, postraft).*$`, name: "$1 VERSION"},
		{pattern: `n\d is the leader`, name: "NODE is the leader"},
		{pattern: `(?m)^(Postfix +).*\n(Postfix .*\n)*`, name: "${1}STATE\n"}, // It depends on the host, and on when Postfix has reconnected.
		{pattern: `fallback\.\w+\.[0-9a-f]{6}`, name: "fallback.NAME"},
		{pattern: `\d+ notes`, name: "N notes"},
		{pattern: `(start it with:) [^;]*`, name: "$1 COMMAND"}, // It depends on the init system.
	} {
		screen = regexp.MustCompile(variable.pattern).ReplaceAllString(screen, variable.name)
	}
	return screen
}

// wantScreen waits until the status on a terminal equals a golden file. The verdict must also fit the first screen, and agree with --check.
func wantScreen(t *testing.T, agent *kit.Agent, name, mustHave string) {
	t.Helper()
	command := clitest.NewCLI(t, agent.Path("run"))
	golden := filepath.Join("testdata", "verdict", name+".txt")
	// By default, the status gives up its check of the entries after three seconds, which a busy machine may need.
	status := []string{"status", "--timeout", testkit.LongPatience.String()}
	testkit.Eventually(t, "the screen "+name, func() error {
		got := withoutVariables(command.RunOnTerminal("", status...).Out)
		if os.Getenv("UPDATE_GOLDEN") != "" && regexp.MustCompile(mustHave).MatchString(got) {
			clitest.WriteFile(t, golden, []byte(got))
		}
		if want, _ := os.ReadFile(golden); got != string(want) {
			return fmt.Errorf("got:\n%s\nwant:\n%s", got, want)
		}
		return nil
	})

	const columns, rows = 80, 24
	screen := command.RunOnWindow(columns, "", status...).Out
	isTooWide := func(line string) bool { return utf8.RuneCountInString(line) > columns }
	if lines := strings.Split(screen, "\n"); len(lines) > rows || slices.ContainsFunc(lines, isTooWide) {
		t.Errorf("%s does not fit the first screen:\n%s", name, screen)
	}

	wantCode := 1
	if strings.HasPrefix(screen, "OK") {
		wantCode = 0
	}
	verdict, _, _ := strings.Cut(screen, "\n")
	count, risk, _ := strings.Cut(verdict, "; ")
	checked := command.Run("status", "--check")
	firstLine, _, _ := strings.Cut(checked.Out, "\n") // For monitoring, it also names the worst problem.
	if checked.Code != wantCode || !strings.HasPrefix(firstLine, count) || !strings.HasSuffix(firstLine, risk) {
		t.Errorf("%s: --check gives %+v", name, checked)
	}
	if piped, _ := agent.Command("", "status"); strings.Contains(piped, count) {
		t.Errorf("%s: a pipe gets the verdict:\n%s", name, piped)
	}
}

// TestVerdict_Relay ensures that each failure on a relay with five SQL tables is one problem, in the status and in the log.
func TestVerdict_Relay(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startSQLRelay(t)
	r.Adopt()
	kit.Must(t, r.send("ann@example.com", "250"))
	wantScreen(t, r.Agent, "healthy", "^OK")

	r.Agent.End(syscall.SIGTERM)
	kit.Must(t, r.send("ann@example.com", "250"))
	kit.Must(t, r.send("nobody@example.com", "550")) // The database still answers.
	wantScreen(t, r.Agent, "agent-down", "standby")
	r.Agent.Start()
	r.Agent.AwaitReady(1)
	wantScreen(t, r.Agent, "healthy", "^OK")

	r.server.Kill()
	kit.Must(t, r.send("ann@example.com", "250"))
	wantScreen(t, r.Agent, "database-down", "^1 problem(?s:.*)5 tables.*(?s:.*)refused")
	testkit.Eventually(t, "the log has the failure", func() error { return r.Agent.Said("cannot synchronize tables from a database") })
	if r.Agent.Said("background task failed") == nil {
		t.Error("the log reports single tables")
	}
}

// TestVerdict_Password ensures that a changed password is one problem, however many tables it affects, and that it
// ends without a command once Postfix's lookups work.
func TestVerdict_Password(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startSQLRelay(t)
	r.Adopt()
	wantScreen(t, r.Agent, "healthy", "^OK")
	r.changePassword("changed")
	wantScreen(t, r.Agent, "password-changed", "^1 problem(?s:.*)5 tables.*(?s:.*)denied")

	r.changePassword(strings.NewReplacer(`'`, `''`, `\`, `\\`).Replace(clitest.ServerPassword))
	r.Reload()
	testkit.Eventually(t, "the end of the reader's pause", func() error {
		if err := r.send("ann@example.com", "250"); err != nil {
			return err
		}
		if out, code := r.Agent.Command("", "status", "--check"); code != 0 {
			return errors.New(out)
		}
		return nil
	})
}

// TestVerdict_Cluster ensures that nodes which are down are one problem, together with the tables that are stale because of them.
func TestVerdict_Cluster(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	agents := kit.NewCluster(t, kit.ClusterConfig{Size: 3, Program: kit.Program(t, "postraft")})
	agents[2].Args = append(agents[2].Args, "--source", "a={command:/bin/echo k v}", "--source", "b={command:/bin/echo k v}")
	agents[0].Args = append(agents[0].Args, "--source", "changing={command:/bin/date +k%t%N}")
	for _, agent := range agents {
		agent.Start()
	}
	for _, agent := range agents {
		agent.AwaitReady(3)
	}
	agents[2].Must("", "source", "sync", "a")
	agents[2].Must("", "source", "sync", "b")
	agents[0].Must("", "source", "sync", "changing")

	// A node learns about the sources of another in the background, and cannot do so once that is down.
	kit.AwaitCaughtUp(t, agents...)

	agents[2].Kill()
	wantScreen(t, agents[0], "node-down", "^1 problem.*mail to existing recipients(?s:.*)quorum")
	agents[1].Kill()
	wantScreen(t, agents[0], "no-leader", "^1 problem(?s:.*)no leader.*n2, n3")
}

// TestVerdict_MissingTable ensures that mail at risk is the first thing that the status says.
func TestVerdict_MissingTable(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(kit.ShortDir(t), "proxymap")
	n := clitest.StartAgent(t, "--proxymap-socket", socket, "--approve-all-raft", "--mail-version", "3.7")
	for _, table := range []string{"raft:aliases", "raft:domains"} {
		clitest.DialProxymap(t, socket).Lookup(table, "key")
	}
	wantScreen(t, n.Agent, "missing-tables", "2 tables that")
}

// TestVerdict_Rebuild ensures that a table which main.cf names is missed before any lookup, although sources have filled other tables.
func TestVerdict_Rebuild(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startSQLRelay(t)
	r.Adopt()
	wantScreen(t, r.Agent, "healthy", "^OK")
	settings, err := os.ReadFile(r.File("main.cf"))
	kit.Must(t, err)
	kit.WriteSettled(t, r.File("main.cf"), string(settings)+"relocated_maps = proxy:raft:moved\n")
	command := clitest.NewCLI(t, r.Agent.Path("run"))
	testkit.Eventually(t, "the missing table", func() error {
		got := command.Run("status", "--check").Out
		if !strings.Contains(got, "mail is at risk") || !strings.Contains(got, "postraft snapshot restore FILE") {
			return fmt.Errorf("got:\n%s", got)
		}
		return nil
	})
}
