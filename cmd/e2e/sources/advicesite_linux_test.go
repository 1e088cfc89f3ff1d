package sources

// This file has the site of advice_linux_test.go, and the two ways to follow advice: by running its first command, or by hand.

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// An adviceSite is a cluster whose entries must survive.
type adviceSite struct {
	t        *testing.T
	nodes    []*adviceNode
	entries  map[string]string // the output of "list" before the first problem, by table
	warnings string            // of each status in which a problem was awaited
}

// An adviceNode is an agent with its own postraft.cf.
type adviceNode struct {
	*kit.Agent
	site  *adviceSite
	relay *kit.Relay // may be nil
}

// newNodes returns the nodes of the site, which have no Postfix and do not run yet.
func (s *adviceSite) newNodes(count int) []*adviceNode {
	for _, agent := range kit.NewCluster(s.t, kit.ClusterConfig{Size: count, Program: kit.Program(s.t, "postraft")}) {
		n := &adviceNode{Agent: agent, site: s}
		n.Args = append(n.Args, "--config", n.Path("postraft.cf"), "--postfix-config", n.Path("no-postfix"))
		n.configure("")
		s.nodes = append(s.nodes, n)
	}
	return s.nodes
}

// start starts all nodes, fills the table "kept", and waits until the site is healthy.
func (s *adviceSite) start() {
	for _, n := range s.nodes {
		n.Start()
	}
	for _, n := range s.nodes {
		n.AwaitReady(1)
	}
	s.nodes[0].Must("a 1\nb 2\n", "table", "import", "kept", "-")
	s.settle()
}

// startNode starts a site with one node.
func (s *adviceSite) startNode() *adviceNode {
	n := s.newNodes(1)[0]
	s.start()
	return n
}

// startThree starts a site with three voters.
func (s *adviceSite) startThree() (n1, n2, n3 *adviceNode) {
	nodes := s.newNodes(3)
	s.start()
	return nodes[0], nodes[1], nodes[2]
}

// settle waits for OK, and records the entries that must survive.
func (s *adviceSite) settle() {
	s.t.Helper()
	s.wantOK()
	s.entries = map[string]string{}
	status, err := s.nodes[0].Status()
	kit.Must(s.t, err)
	for _, table := range status.Tables {
		if !strings.HasPrefix(table.Name, "fallback.") && !strings.HasPrefix(table.Name, ".") {
			s.entries[table.Name] = s.nodes[0].Must("", "list", table.Name)
		}
	}
}

// wantOK waits until the first screen of every node says OK, and the node has all recorded entries.
func (s *adviceSite) wantOK() {
	s.t.Helper()
	for _, n := range s.nodes {
		testkit.Eventually(s.t, n.Name+" is OK", func() error {
			if screen := n.screen(); !strings.HasPrefix(screen, "OK") {
				return errors.New(screen)
			}
			return nil
		})
		for table, before := range s.entries {
			after := slices.Collect(strings.Lines(n.Must("", "list", table)))
			for entry := range strings.Lines(before) {
				if !slices.Contains(after, entry) {
					s.t.Errorf("on %s, table %s has lost %q", n.Name, table, entry)
				}
			}
		}
	}
}

func (n *adviceNode) screen() string {
	return clitest.NewCLI(n.site.t, n.Path("run")).RunOnTerminal("", "status").Out
}

// awaitScreen waits until the first screen has a text. On a busy machine, the check that it includes may time out at first.
func (n *adviceNode) awaitScreen(text string) (screen string) {
	n.site.t.Helper()
	testkit.Eventually(n.site.t, "the screen of "+n.Name, func() error {
		screen = n.screen()
		if !strings.Contains(screen, text) {
			return fmt.Errorf("no %q in\n%s", text, screen)
		}
		return nil
	})
	return screen
}

func (n *adviceNode) configure(settings string) {
	kit.WriteSettled(n.site.t, n.Path("postraft.cf"), settings+"\n")
}

func (n *adviceNode) reconfigure(settings string) {
	n.configure(settings)
	n.systemctl("reload")
}

// systemctl does to the agent what systemd would.
func (n *adviceNode) systemctl(verb string) {
	switch verb {
	case "start":
		n.Start()
	case "stop":
		n.End(syscall.SIGTERM)
	case "restart":
		n.End(syscall.SIGTERM)
		n.Start()
	case "reload":
		n.Signal(syscall.SIGHUP)
	default:
		n.site.t.Fatalf("systemctl has no verb %q", verb)
	}
}

// An advice is a problem in a status.
type advice struct {
	api.Incident
	t *testing.T
}

// awaitProblems waits until the problems in the status are as wanted, and returns them.
func (n *adviceNode) awaitProblems(what string, isWanted func(problems []api.Incident) bool) []api.Incident {
	t := n.site.t
	t.Helper()
	var result struct{ Problems []api.Incident }
	testkit.Within(t, 2*testkit.Patience, what+" on "+n.Name, func() error {
		result.Problems = nil
		out, _ := n.Command("", "status", "--check", "--json")
		if err := json.Unmarshal([]byte(out), &result); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		if !isWanted(result.Problems) {
			return errors.New(out)
		}
		return nil
	})
	status, err := n.Status()
	kit.Must(t, err)
	n.site.warnings += strings.Join(status.Warnings, "\n") + "\n"
	return result.Problems
}

// wantProblem waits until the status has exactly one problem, and that with all the words.
func (n *adviceNode) wantProblem(words ...string) advice {
	n.site.t.Helper()
	problems := n.awaitProblems(fmt.Sprintf("one problem with %q", words), func(problems []api.Incident) bool {
		isMissing := func(word string) bool { return !strings.Contains(fmt.Sprint(problems), word) }
		return len(problems) == 1 && !slices.ContainsFunc(words, isMissing)
	})
	return advice{Incident: problems[0], t: n.site.t}
}

// followAftermath runs the command for a problem that a repair may leave behind for a while, if the status has it.
func (n *adviceNode) followAftermath(summary string) {
	n.site.t.Helper()
	problems := n.awaitProblems("no problem but "+summary, func(problems []api.Incident) bool {
		return len(problems) == 0 || len(problems) == 1 && strings.Contains(problems[0].Summary, summary)
	})
	for _, problem := range problems {
		advice{Incident: problem, t: n.site.t}.runOn(n)
	}
}

// awaitStatus waits until the output of the status to a pipe has a text.
func (n *adviceNode) awaitStatus(text string) {
	n.site.t.Helper()
	testkit.Within(n.site.t, 2*testkit.Patience, "the status of "+n.Name, func() error {
		if out, _ := n.Command("", "status"); !strings.Contains(out, text) {
			return fmt.Errorf("no %q in\n%s", text, out)
		}
		return nil
	})
}

// says ensures that the advice has a step that is no command, which the case then takes by hand.
func (a advice) says(step string) {
	a.t.Helper()
	if !strings.Contains(a.Action, step) {
		a.t.Fatalf("the advice is %q, and lacks %q", a.Action, step)
	}
}

// firstCommand matches a command in advice. It is in quotes, or follows a colon and ends at a semicolon.
var firstCommand = regexp.MustCompile(`(?:: |")((?:postraft|postfix|systemctl|chgrp) [^;"]*)`)

// commandLine returns the first command of the advice.
func (a advice) commandLine() string {
	a.t.Helper()
	match := firstCommand.FindStringSubmatch(a.Action)
	if match == nil {
		a.t.Fatalf("the advice has no command: %q", a.Action)
	}
	return match[1]
}

// words returns the words of commandLine, as a shell would split them.
func (a advice) words() []string {
	a.t.Helper()
	split, err := exec.Command("sh", "-c", `printf '%s\n' `+a.commandLine()).Output()
	kit.Must(a.t, err)
	return strings.Split(strings.TrimSuffix(string(split), "\n"), "\n")
}

// lookOn runs a first command that only shows what is wrong, and therefore has no exit code of 0. It returns the output.
func (a advice) lookOn(n *adviceNode) string {
	a.t.Helper()
	return clitest.NewCLI(a.t, n.Path("run")).RunOnTerminal("", a.words()[1:]...).Out
}

// runOn runs the first command of the advice as it is printed. It must succeed.
func (a advice) runOn(n *adviceNode) {
	a.t.Helper()
	line := a.commandLine()
	switch program, _, _ := strings.Cut(line, " "); program {
	case "systemctl":
		n.systemctl(a.words()[1])
	case "postraft":
		if result := clitest.NewCLI(a.t, n.Path("run")).RunOnTerminal("yes", a.words()[1:]...); result.Code != 0 {
			a.t.Fatalf("%s: exit code %d\n%s", line, result.Code, result.Out)
		}
	default:
		// The test's instance of Postfix takes the place of the host's default one.
		shell := exec.Command("sh", "-c", line)
		path := filepath.Dir(kit.PostfixCommand("postfix")) + ":" + os.Getenv("PATH")
		shell.Env = append(os.Environ(), "MAIL_CONFIG="+n.relay.Config(), "PATH="+path)
		if out, err := shell.CombinedOutput(); err != nil {
			a.t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
}

// addPostfix gives a Postfix to a node that does not run yet.
func (n *adviceNode) addPostfix() {
	n.startPostfix()
	n.relay.Attach(n.Agent)
}

// startPostfix starts an instance whose aliases are in the file "virtual".
func (n *adviceNode) startPostfix() {
	n.relay = kit.NewRelay(kit.NewPostfix(n.site.t))
	n.relay.Write("virtual", "info@example.com ann@far.test\n")
	n.relay.Write("main.cf", n.relay.BaseSettings()+`myhostname = mx.test
mydestination =
mynetworks = 192.0.2.1
alias_maps =
inet_protocols = ipv4
default_transport = discard
relay_transport = discard
virtual_alias_domains = example.com
virtual_alias_maps = texthash:$config_directory/virtual
`)
	n.relay.Write("master.cf", masterCFWith(n.relay.SMTP+" inet n - n - - smtpd", "discard unix - - n - - discard",
		"error unix - - n - - error", "retry unix - - n - - error", "anvil unix - - n - 1 anvil"))
	n.relay.Start()
}

// startRelay starts a site with one migrated relay.
func (s *adviceSite) startRelay() *adviceNode {
	n := s.newNodes(1)[0]
	n.addPostfix()
	s.start()
	n.relay.Adopt()
	s.settle()
	return n
}

// lookUp makes a lookup as a daemon of Postfix would. Its result does not matter.
func (n *adviceNode) lookUp(table string) {
	client := n.relay.Proxymap("proxymap")
	defer client.Close()
	_, _, err := client.Lookup(table, "info@example.com")
	kit.Must(n.site.t, err)
}
