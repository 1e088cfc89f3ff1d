package postfix

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/dict/testkit"
)

// fail2banJail bans a client after its second failed login. The arguments are the log file and the command.
const fail2banJail = `[sasl]
enabled = true
filter = sasl
backend = polling
usedns = no
ignoreself = false
logpath = %s
maxretry = 2
findtime = 600
bantime = 3600
action = postraft[table=banned, postraft="%s"]
`

// A fail2ban is a private server with the action that postraft ships.
type fail2ban struct {
	t   *testing.T
	dir string
	cmd *exec.Cmd
}

// startFail2ban starts a server that writes its bans at a node.
func startFail2ban(t *testing.T, n *node) *fail2ban {
	t.Helper()
	if _, err := exec.LookPath("fail2ban-server"); err != nil && os.Getenv("CI") != "true" {
		t.Skip("NOT RUN: no fail2ban here")
	}
	f := &fail2ban{t: t, dir: filepath.Join(n.dir, "f2b")}
	action, err := os.ReadFile("../../../ops/dist/fail2ban/postraft.conf")
	if err != nil {
		t.Fatal(err)
	}
	server := "[Definition]\nloglevel = INFO\nlogtarget = @/log\nsyslogsocket = auto\nsocket = @/socket\npidfile = @/pid\n" +
		"dbfile = :memory:\ndbpurgeage = 1d\nallowipv6 = yes\n"
	for name, text := range map[string]string{
		"fail2ban.conf":          strings.ReplaceAll(server, "@", f.dir),
		"jail.conf":              fmt.Sprintf(fail2banJail, f.dir+"/mail.log", program(t, "postraft")+" --run-dir "+n.runDir()),
		"filter.d/sasl.conf":     "[Definition]\ndatepattern = {NONE}\nfailregex = \\[<ADDR>\\]: SASL LOGIN authentication failed\n",
		"action.d/postraft.conf": string(action),
		"mail.log":               "",
	} {
		path := filepath.Join(f.dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	f.cmd = exec.Command("fail2ban-server", "-c", f.dir, "-f", "start")
	if err := f.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.stop)
	testkit.Eventually(t, "fail2ban has started its jail", func() error {
		return exec.Command("fail2ban-client", "-c", f.dir, "status", "sasl").Run()
	})
	return f
}

// stop ends the server in an orderly way. It fails if an action has ever failed.
func (f *fail2ban) stop() {
	if f.cmd.ProcessState != nil {
		return
	}
	f.cmd.Process.Signal(syscall.SIGTERM)
	f.cmd.Wait()
	log, _ := os.ReadFile(filepath.Join(f.dir, "log"))
	if f.t.Failed() || strings.Contains(string(log), "ERROR") {
		f.t.Errorf("fail2ban's log:\n%s", log)
	}
}

// set sends a command to the jail.
func (f *fail2ban) set(args ...string) {
	f.t.Helper()
	if out, status := command(f.t, "", "fail2ban-client", append([]string{"-c", f.dir, "set", "sasl"}, args...)...); status != 0 {
		f.t.Fatalf("fail2ban-client %v: %s", args, out)
	}
}

// TestFail2ban ensures that a ban on one relay makes the Postfix of another one reject the client, until it is lifted or expires.
func TestFail2ban(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t)
	nodes[0].must("127.0.0.0/8 DUNNO\n", "table", "import", "banned", "-", "--type", "cidr")
	nodes[0].must("info@alias.test ann@corp.test\n", "table", "import", "virtual", "-")
	p := newPostfix(t, nodes[1].runDir(), freePort(t))
	p.settings["smtpd_client_restrictions"] = "check_client_access proxy:raft:banned"
	for _, parameter := range []string{"smtpd_sender_restrictions", "relay_recipient_maps", "relocated_maps"} {
		p.settings[parameter] = ""
	}
	p.start()
	f := startFail2ban(t, nodes[0])
	postfixReplies := func(want string) {
		t.Helper()
		within(t, testkit.Patience, "Postfix replies "+want, func() error {
			if reply, err := p.rcpt("a@b.test", "info@alias.test"); !strings.Contains(reply, want) {
				return fmt.Errorf("it replies %q, %v", reply, err)
			}
			return nil
		})
	}
	postfixReplies("250")

	failures := strings.Repeat("warning: unknown[127.0.0.1]: SASL LOGIN authentication failed\n", 2)
	if err := os.WriteFile(filepath.Join(f.dir, "mail.log"), []byte(failures), 0o644); err != nil {
		t.Fatal(err)
	}
	postfixReplies("temporarily banned")
	if out := nodes[2].must("", "list", "banned", "--temporary", "--long"); !strings.Contains(out, "fail2ban: jail sasl on") {
		t.Errorf("the ban has no note: %s", out)
	}
	f.set("unbanip", "127.0.0.1")
	postfixReplies("250")

	// The bans outlive fail2ban, and end without it.
	f.set("banip", "2001:db8::7")
	f.set("bantime", fmt.Sprint(int((testkit.Busy * 3 * time.Second).Seconds())))
	f.set("banip", "127.0.0.1")
	postfixReplies("temporarily banned")
	f.stop()
	nodes[2].must("", "get", "banned", "2001:db8::7")
	postfixReplies("250")
}
