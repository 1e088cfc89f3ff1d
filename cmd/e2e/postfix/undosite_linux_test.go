package postfix

// This file has the site of TestPrintedUndo: two clusters, a Postfix, and the shell of an operator.

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

// undoCache is the table of verify(8).
const undoCache = "verify_cache"

type undoSite struct {
	t         *testing.T
	random    *rand.Rand
	agent     *kit.Agent // gets the changes
	bystander *kit.Agent // a cluster of its own, which the environment of the shell selects
	postfix   *postfix
	dir       string // the working directory of the shell
	apiFlags  string // select the API of agent
}

func newUndoSite(t *testing.T, seed uint64) *undoSite {
	kit.NeedPostfix(t)
	address := testkit.FreePort(t)
	s := &undoSite{
		t:         t,
		random:    rand.New(rand.NewPCG(seed, 0)),
		agent:     newAgent(t, "--api", address),
		bystander: newAgent(t),
		dir:       kit.ShortDir(t),
	}
	s.configurePostfix()
	s.agent.Args = append(s.agent.Args, "--postfix-config", s.postfix.Config())
	kit.Must(t, os.Symlink(s.agent.Path("run"), filepath.Join(s.dir, "agent's run")))
	kit.Must(t, os.Mkdir(filepath.Join(s.dir, "files"), 0o700))
	s.writeFiles()

	// Both clusters start with the same tables and tokens, so that a misdirected command finds something to change.
	for _, agent := range []*kit.Agent{s.agent, s.bystander} {
		agent.Start()
		agent.AwaitReady(1)
		agent.Must("", "table", "create", "virtual", "--max-removal", "90%")
		agent.Must("", "table", "create", "access")
		agent.Must("", "apply", filepath.Join(s.dir, "files"))
		agent.Must("", "token", "create", "desk", "--expires", "30d")
	}
	secret := s.agent.Must("", "token", "create", "operator", "--write", "--manage", "--admin")
	clitest.WriteFile(t, filepath.Join(s.dir, "my token"), []byte(secret))
	status, err := s.agent.Status()
	kit.Must(t, err)
	s.apiFlags = fmt.Sprintf("--api https://%s --api-fingerprint %s --token-file 'my token'", address, status.APIFingerprint)

	s.mustRun("snapshot save first.snapshot") // Its restore drops the cache.
	s.mustRun("table create " + undoCache + " --max-entries 50000 --expire-after 9d")
	s.postfix.Start()
	s.keepVerifying()
	return s
}

func (s *undoSite) configurePostfix() {
	s.postfix = newPostfix(s.t, s.agent.Path("run"), newSink(s.t).port)
	for name, value := range map[string]string{
		"relay_recipient_maps":         "",
		"relocated_maps":               "",
		"smtpd_sender_restrictions":    "",
		"smtpd_recipient_restrictions": "reject_unverified_recipient",
		"address_verify_map":           "proxy:raft:" + undoCache,
		"address_verify_poll_count":    "1",
		"proxy_write_maps":             "$address_verify_map",
	} {
		s.postfix.settings[name] = value
	}
	s.postfix.configure()
}

// keepVerifying makes verify(8) store new addresses until the test ends.
func (s *undoSite) keepVerifying() {
	var sender sync.WaitGroup
	s.t.Cleanup(sender.Wait)
	sender.Go(func() {
		ticker := time.NewTicker(100 * time.Millisecond)
		defer ticker.Stop()
		for i := 0; ; i++ {
			select {
			case <-s.t.Context().Done():
				return
			case <-ticker.C:
			}
			if _, err := s.postfix.Rcpt("a@sender.test", fmt.Sprintf("user%d@relay.test", i)); err != nil {
				s.t.Errorf("SMTP session: %v", err)
				return
			}
		}
	})
}

// awaitVerified returns once verify(8) has stored an address in the raft table.
func (s *undoSite) awaitVerified(address string) {
	testkit.Eventually(s.t, "the cache has "+address, func() error {
		reply, err := s.postfix.Rcpt("a@sender.test", address)
		if err != nil {
			return err
		}
		if out, code := s.agent.Command("", "get", undoCache, address); code != 0 {
			return fmt.Errorf("after the reply %q: %s", reply, out)
		}
		return nil
	})
}

var innermostBraces = regexp.MustCompile(`\{[^{}]*\}`)

// expand replaces each {a|b} in a template with one of its alternatives, and each {N} with a number.
func (s *undoSite) expand(template string) string {
	for innermostBraces.MatchString(template) {
		template = innermostBraces.ReplaceAllStringFunc(template, func(braces string) string {
			if braces == "{N}" {
				return strconv.Itoa(1000 + s.random.IntN(9000))
			}
			alternatives := strings.Split(strings.Trim(braces, "{}"), "|")
			return alternatives[s.random.IntN(len(alternatives))]
		})
	}
	return template
}

// writeFiles gives the files for imports new random contents.
func (s *undoSite) writeFiles() {
	for name, template := range map[string]string{
		"virtual":       "# note {N}\ninfo@alias.test {ann|bob}@example.net\n{sales|jobs}@alias.test eve@example.net\n{N}@alias.test ann@example.net\n",
		"clients.cidr":  "{|192.0.2.1 OK\n}{|192.0.2.0/24 DUNNO\n}10.0.0.0/8 REJECT {N}\n",
		"checks.regexp": "{|/^To: x/ DUNNO\n}/^Subject: {N}/ REJECT\n",
	} {
		clitest.WriteFile(s.t, filepath.Join(s.dir, "files", name), []byte(s.expand(template)))
	}
}

// selectAgent returns a command line that reaches the agent in a random way.
func (s *undoSite) selectAgent(arguments string) string {
	ways := []string{`postraft --run-dir "agent's run" `, `POSTRAFT_RUN_DIR="$PWD/agent's run" postraft `}
	if !strings.HasPrefix(arguments, "snapshot") { // No token may save or restore a snapshot.
		ways = append(ways, "postraft "+s.apiFlags+" ")
	}
	return ways[s.random.IntN(len(ways))] + arguments
}

// paste runs a line in a shell on a terminal, answers any question with "yes", and returns the screen.
func (s *undoSite) paste(line string) (string, error) {
	terminal := clitest.OpenTerminal(s.t)
	kit.Must(s.t, terminal.Resize(80))
	kit.Must(s.t, terminal.Type("yes\n"))
	shell := exec.Command("/bin/sh", "-c", line)
	shell.Dir = s.dir
	shell.Env = kit.Environ("PATH="+filepath.Dir(s.agent.Program), "POSTRAFT_RUN_DIR="+s.bystander.Path("run"))
	shell.Stdin = terminal.Program
	shell.Stdout = terminal.Program
	shell.Stderr = terminal.Program
	err := shell.Run()
	screen := strings.TrimPrefix(terminal.Close(), "yes\n")
	s.t.Logf("$ %s\n%s", line, screen)
	return screen, err
}

func (s *undoSite) mustRun(arguments string) {
	_, err := s.paste(s.selectAgent(arguments))
	kit.Must(s.t, err)
}

// tables returns all tables of the agent.
func (s *undoSite) tables() *fsm.State {
	var file bytes.Buffer
	kit.Must(s.t, s.agent.Admin(testkit.Patience).SaveSnapshot(s.t.Context(), &file))
	snapshot, err := fsm.ReadSnapshot(&file)
	kit.Must(s.t, err)
	return snapshot.State
}

// state describes all tables except the cache, with one line for each table and entry. The tokens are one of those tables.
func (s *undoSite) state() []string {
	var lines []string
	for name, table := range s.tables().Each() {
		if name == undoCache {
			continue
		}
		lines = append(lines, fmt.Sprintf("%s: %s %+v", name, table.Type, table.Settings))
		for change := range fsm.DiffItems(nil, table) {
			// A token without a restriction to tables has either of these forms.
			item := change.NewItem()
			item.Permanent.Value = bytes.ReplaceAll(item.Permanent.Value, []byte(`"tables":[]`), []byte(`"tables":null`))
			lines = append(lines, fmt.Sprintf("%s: %s %q", name, change.Key, item.Encode()))
		}
	}
	return lines
}

func (s *undoSite) wantState(step string, want []string) {
	got := s.state()
	for _, line := range got {
		if !slices.Contains(want, line) {
			s.t.Errorf("%s has left %s", step, line)
		}
	}
	for _, line := range want {
		if !slices.Contains(got, line) {
			s.t.Errorf("%s has lost %s", step, line)
		}
	}
	if s.t.Failed() {
		s.t.FailNow()
	}
}

func (s *undoSite) cacheSettings() dict.Settings {
	table, err := s.agent.Admin(testkit.Patience).Table(s.t.Context(), undoCache)
	kit.Must(s.t, err)
	return table.Settings.Settings
}

// versions lists the tables of an agent with their versions, which also show a change that was reverted.
func (s *undoSite) versions(agent *kit.Agent) string {
	tables, err := agent.Admin(testkit.Patience).Tables(s.t.Context())
	kit.Must(s.t, err)
	versions := map[string]uint64{}
	for _, table := range tables {
		versions[table.Name] = table.Version
	}
	return fmt.Sprint(versions)
}
