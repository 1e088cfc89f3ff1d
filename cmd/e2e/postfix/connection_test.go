package postfix

import (
	"fmt"
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

const existingRecipient = "box@relay.test"

// newMigratedRelay returns a running relay whose recipients and aliases "adopt" has migrated.
func newMigratedRelay(t *testing.T) *relay {
	r := newRelay(t, map[string]string{
		"relay_recipient_maps":  "lmdb:$config_directory/recipients",
		"virtual_alias_maps":    "proxy:lmdb:$config_directory/virtual",
		"service_throttle_time": "1s",
	}, map[string]string{
		"lmdb:recipients": existingRecipient + " OK\n",
		"lmdb:virtual":    "info@alias.test " + existingRecipient + "\n",
	})
	r.apply("", "--yes", 0)
	aged(t, r.File("main.cf"))
	r.Start()
	return r
}

// newHandmadeRelay returns a running relay whose master.cf has the lines that "postraft help postfix" prints, but without a standby.
func newHandmadeRelay(t *testing.T) *relay {
	return newHandmadeRelayWith(t)
}

// newHandmadeRelayWith is newHandmadeRelay with further arguments for the agent.
func newHandmadeRelayWith(t *testing.T, agentArgs ...string) *relay {
	kit.NeedPostfix(t)
	r := newRelayBeside(t, newAgent(t, agentArgs...), map[string]string{"relay_recipient_maps": "proxy:raft:recipients"}, nil)
	r.Agent.AwaitReady(1)
	r.Agent.Must(existingRecipient+" OK\n", "table", "import", "recipients", "-")

	services := regexp.MustCompile(`(?m)^proxy\S+ +unix .*\n( .*\n)*`)
	lines := strings.Join(services.FindAllString(r.Agent.Must("", "help", "postfix"), -1), "")
	ofFrontEnd, _ := kit.Command(t, "", r.Path("sbin/postraft_proxymap"), "--help")
	wantAll(t, ofFrontEnd, lines, "proxy:raft:", "--data-dir DIR")

	lines = strings.NewReplacer("\n   ", "", "--standby", "--run-dir "+r.Agent.Path("run")).Replace(lines)
	r.Write("master.cf", services.ReplaceAllString(r.Read("master.cf"), "")+lines)
	r.Start()
	return r
}

// edit replaces the matches of a pattern in a file of the configuration, and returns the function that restores the file.
func (r *relay) edit(name, pattern, replacement string) (restore func()) {
	r.t.Helper()
	before := r.Read(name)
	after := regexp.MustCompile("(?m)"+pattern).ReplaceAllString(before, replacement)
	if after == before {
		r.t.Fatalf("no %q in\n%s", pattern, before)
	}
	r.Write(name, after)
	return func() { r.Write(name, before) }
}

// loadEdits restarts Postfix with its edited configuration, which must have no unused parameter.
func (r *relay) loadEdits() {
	r.t.Helper()
	r.CheckSettings()
	r.Restart()
}

// awaitCommand waits until a command exits with a code, and prints all the texts.
func (r *relay) awaitCommand(command string, wantCode int, texts ...string) (output string) {
	r.t.Helper()
	testkit.Eventually(r.t, fmt.Sprintf("%s exits %d", command, wantCode), func() error {
		var code int
		output, code = r.Agent.Command("", strings.Fields(command)...)
		if code != wantCode {
			return fmt.Errorf("it exits %d:\n%s", code, output)
		}
		for _, text := range texts {
			if !strings.Contains(output, text) {
				return fmt.Errorf("no %q in\n%s", text, output)
			}
		}
		return nil
	})
	return output
}

// A brokenLink is an edit after which lookups do not reach the agent.
type brokenLink struct {
	file, pattern, replacement string

	cause    string // a part of what the status says
	getsHang bool   // an SMTP client gets no greeting, instead of a temporary error
}

func brokenLinks() map[string]brokenLink {
	const entry = `^proxymap .*`
	return map[string]brokenLink{
		"no proxy:":      {file: "main.cf", pattern: "proxy:raft:", replacement: "raft:", cause: `lacks "proxy:"`},
		"mistyped table": {file: "main.cf", pattern: "raft:recipients", replacement: "raft:typo", cause: "does not exist"},
		"other service":  {file: "main.cf", pattern: `\z`, replacement: "proxymap_service_name = proxymap-local\n", cause: "own proxymap(8)"},
		"disabled":       {file: "main.cf", pattern: `\z`, replacement: "master_service_disable = proxymap/unix\n", cause: "off", getsHang: true},
		"override":       {file: "master.cf", pattern: ` smtpd$`, replacement: "$0 -o proxymap_service_name=proxymap-local", cause: "own proxymap(8)"},
		"no entry":       {file: "master.cf", pattern: entry, cause: "has no service proxymap", getsHang: true},
		"stock entry":    {file: "master.cf", pattern: entry, replacement: "proxymap unix - - n - - proxymap", cause: "own proxymap(8)"},
		"public entry":   {file: "master.cf", pattern: `^proxymap +unix -`, replacement: "proxymap unix n", cause: "not private", getsHang: true},
		"no program":     {file: "master.cf", pattern: "postraft_proxymap", replacement: "postraft1proxymap", cause: "is missing", getsHang: true},
		"bad option":     {file: "master.cf", pattern: entry, replacement: "$0 --standy", cause: "--standy", getsHang: true},
		"directories":    {file: "master.cf", pattern: `-dir \S+`, replacement: "$0/typo", cause: "looks for the agent in"},
	}
}

// TestConnection_BrokenLinks ensures that the status, "check" and "route" report each fault between main.cf and the agent that keeps mail
// from an existing recipient, and that the status is silent otherwise. "adopt --leave" must work after each fault in master.cf.
func TestConnection_BrokenLinks(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for setup, start := range map[string]func(*testing.T) *relay{"migrated": newMigratedRelay, "by hand": newHandmadeRelay} {
		t.Run(setup, func(t *testing.T) {
			t.Parallel()
			r := start(t)
			links := brokenLinks()
			for _, name := range slices.Sorted(maps.Keys(links)) {
				link := links[name]
				t.Log(name)
				restore := r.edit(link.file, link.pattern, link.replacement)
				r.loadEdits()
				r.wantReported(link)
				restore()
			}

			// The status reports a lookup in the mistyped table until main.cf has a later modification time. This test backdates its
			// files so that Postfix does not wait for them to settle, and must therefore create that table instead.
			r.Agent.Must("", "table", "create", "typo")
			r.loadEdits()
			r.wantRcpt("a@sender.test", existingRecipient, "250")
			r.awaitCommand("status --check", 0)
		})
	}

	for name, link := range brokenLinks() {
		if link.file != "master.cf" {
			continue
		}
		t.Run("back from "+name, func(t *testing.T) {
			t.Parallel()
			r := newMigratedRelay(t)
			r.edit(link.file, link.pattern, link.replacement)
			r.restartWithClient()
			r.wantWayBack()
		})
	}
}

func (r *relay) wantReported(link brokenLink) {
	r.t.Helper()
	conn, err := net.Dial("tcp", r.SMTP)
	kit.Must(r.t, err)
	defer conn.Close()
	if !link.getsHang {
		r.wantRcpt("a@sender.test", existingRecipient, "451")
	}

	r.awaitCommand("status --check", 1, link.cause, "mail is at risk")
	r.awaitCommand("check", 1, link.cause)
	traced, _ := r.Agent.Command("", "route", "--json", existingRecipient)
	if !regexp.MustCompile(`"result": ?"deferred"`).MatchString(traced) {
		r.t.Errorf("route says:\n%s", traced)
	}

	if link.getsHang {
		conn.SetDeadline(time.Now().Add(100 * time.Millisecond))
		if _, err := conn.Read(make([]byte, 1)); err == nil {
			r.t.Error("smtpd(8) has greeted a client")
		}
	}
}

// TestConnection_WrongRunDir ensures that the status follows a relay through each step of a mistake and its repair.
func TestConnection_WrongRunDir(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	metrics := testkit.FreePort(t)
	r := newHandmadeRelayWith(t, "--http", metrics)
	r.awaitCommand("status", 0, r.Config()+": configured; no lookup yet")
	r.awaitCommand("status --check", 0)
	wantAll(t, clitest.Fetch(t, "http://"+metrics+"/metrics"), "\npostraft_postfix_disconnected 0\n")
	r.postmap("-q", existingRecipient, "raft:recipients")
	r.awaitCommand("status", 0, ": connected; 1 lookup ")

	r.edit("master.cf", `--run-dir \S+`, "$0/typo")
	r.awaitCommand("status --check", 1, "after the next reload")
	r.Kill()
	r.awaitCommand("status", 0, ": not running")
	r.awaitCommand("status --check", 0)

	r.Start()
	r.wantRcpt("a@sender.test", existingRecipient, "451")
	verdict := r.awaitCommand("status --check", 1, "1 problem", "is not connected")
	wantAll(t, clitest.Fetch(t, "http://"+metrics+"/metrics"), "\npostraft_postfix_disconnected 1\n")
	r.shell(regexp.MustCompile(`postconf [^;]*`).FindString(verdict))
	r.awaitCommand("status --check", 1, "master.cf is correct, so run: postfix")

	r.loadEdits()
	r.wantRcpt("a@sender.test", existingRecipient, "250")
	r.awaitCommand("status --check", 0)
}

// TestConnection_ForgottenReload ensures that a corrected master.cf does not end the incident before Postfix has loaded it.
func TestConnection_ForgottenReload(t *testing.T) {
	t.Parallel()
	r := newHandmadeRelay(t)
	restore := r.edit("master.cf", `^proxymap .*`, "proxymap unix - - n - - proxymap")
	r.loadEdits()
	restore()
	r.wantRcpt("a@sender.test", existingRecipient, "451")
	r.awaitCommand("status --check", 1, "has not been reloaded")

	r.Reload()
	r.awaitCommand("status --check", 0)
}

// TestConnection_LostSocket ensures that a front end which cannot attach is reported even if the configuration is correct, and that
// "adopt" does not call such a relay connected.
func TestConnection_LostSocket(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newHandmadeRelay(t)
	kit.Must(t, os.Remove(r.Agent.Socket("handoff.sock")))
	r.wantRcpt("a@sender.test", existingRecipient, "451")
	r.awaitCommand("status --check", 1, "is running, but cannot connect to the agent")

	out, code := r.TryAdopt()
	if code == 0 || !strings.Contains(out, "cannot connect to the agent") {
		t.Errorf("adopt exits %d:\n%s", code, out)
	}
}

// TestConnection_AdoptCorrects ensures that "adopt" repairs an existing line of the front end on a running relay.
func TestConnection_AdoptCorrects(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newHandmadeRelay(t)
	r.edit("master.cf", `--run-dir \S+`, "$0/typo")
	r.edit("master.cf", `^proxywrite-local .*`, "")
	r.edit("master.cf", `postraft_proxymap`, "$0 -o { syslog_name = kept }")
	r.loadEdits()
	r.wantRcpt("a@sender.test", existingRecipient, "451")

	r.apply("", "--yes", 0, "Postfix is connected to the agent")
	wantAll(t, r.files(), "syslog_name=kept", "\nproxywrite-local ")
	r.wantRcpt("a@sender.test", "nobody@relay.test", "550") // The standby would defer this one.
	r.awaitCommand("status --check", 0)
	r.apply("", "--yes", 0, "nothing to change")
}

// TestStatus_Killed ensures that the status tells a killed agent from a stopped one, also after its restart.
func TestStatus_Killed(t *testing.T) {
	t.Parallel()
	r := newRelay(t, nil, nil)
	r.Agent.Kill()
	r.awaitCommand("status --check --timeout 100ms", 1, "killed", "journalctl -u postraft")
	r.Agent.Start()
	r.awaitCommand("status", 0, "killed", "journalctl -u postraft")
	r.awaitCommand("status --check", 0)

	r.Agent.End(syscall.SIGTERM)
	if out := r.awaitCommand("status --check --timeout 100ms", 1); strings.Contains(out, "killed") {
		t.Errorf("after a stop, the status is:\n%s", out)
	}
}
