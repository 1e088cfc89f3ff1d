package postfix

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// fail2banJails has two jails. "sasl" bans a client for a week after its second failed login, and "short" bans only on request. The
// arguments are the log file, the command and more options of the action.
const fail2banJails = `[DEFAULT]
enabled = true
filter = sasl
backend = polling
usedns = no
ignoreself = false
maxretry = 2
findtime = 600
action = postraft[table=banned, postraft="%[2]s"%[3]s]

[sasl]
logpath = %[1]s
bantime = 604800

[short]
logpath = /dev/null
bantime = 3600
`

// A fail2ban is a private server with the action that postraft ships.
type fail2ban struct {
	t   *testing.T
	dir string
	cmd *exec.Cmd
}

// startFail2ban starts a server that writes its bans at a node.
func startFail2ban(t *testing.T, n *kit.Agent) *fail2ban {
	t.Helper()
	if _, err := exec.LookPath("fail2ban-server"); err != nil {
		t.Skip("no fail2ban here")
	}
	f := &fail2ban{t: t, dir: filepath.Join(n.Dir, "f2b")}
	action, err := os.ReadFile("../../../ops/dist/fail2ban/postraft.conf")
	if err != nil {
		t.Fatal(err)
	}
	options := testkit.Size(", wait=2s", "") // On a busy machine, the default could make the command give up on the agent.
	server := "[Definition]\nloglevel = INFO\nlogtarget = @/log\nsyslogsocket = auto\nsocket = @/socket\npidfile = @/pid\n" +
		"dbfile = @/db\ndbpurgeage = 1d\nallowipv6 = yes\n"
	for name, text := range map[string]string{
		"fail2ban.conf":          strings.ReplaceAll(server, "@", f.dir),
		"jail.conf":              fmt.Sprintf(fail2banJails, f.dir+"/mail.log", kit.Program(t, "postraft")+" --run-dir "+n.Path("run"), options),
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
	t.Cleanup(f.stop)
	f.start()
	return f
}

// start starts the server. It does not wait for the jails.
func (f *fail2ban) start() {
	f.t.Helper()
	os.Remove(filepath.Join(f.dir, "log"))
	f.cmd = exec.Command("fail2ban-server", "-c", f.dir, "-f", "start")
	if err := f.cmd.Start(); err != nil {
		f.t.Fatal(err)
	}
}

// awaitLog waits until the log of this run has all the texts.
func (f *fail2ban) awaitLog(texts ...string) {
	f.t.Helper()
	testkit.Eventually(f.t, "fail2ban has logged", func() error {
		log, err := os.ReadFile(filepath.Join(f.dir, "log"))
		for _, text := range texts {
			if !strings.Contains(string(log), text) {
				return fmt.Errorf("the log lacks %q: %v", text, err)
			}
		}
		return nil
	})
}

// failLogin logs a failed login.
func (f *fail2ban) failLogin(client string) {
	f.t.Helper()
	log, err := os.OpenFile(filepath.Join(f.dir, "mail.log"), os.O_WRONLY|os.O_APPEND, 0)
	kit.Must(f.t, err)
	defer log.Close()
	_, err = fmt.Fprintf(log, "warning: unknown[%s]: SASL LOGIN authentication failed\n", client)
	kit.Must(f.t, err)
}

// awaitReading waits until the server follows the mail log. It skips the lines that it finds at its first look, which comes some time
// after the jail has started. Each client here fails only once, so none is banned.
func (f *fail2ban) awaitReading() {
	f.t.Helper()
	clients := 0
	testkit.Eventually(f.t, "fail2ban reads the mail log", func() error {
		clients++
		f.failLogin(fmt.Sprintf("2001:db8:1::%x", clients))
		log, err := os.ReadFile(filepath.Join(f.dir, "log"))
		if !strings.Contains(string(log), "Found 2001:db8:1::") {
			return fmt.Errorf("it has found no failure: %v", err)
		}
		return nil
	})
}

// stop ends the server in an orderly way. It fails if an action has ever failed.
func (f *fail2ban) stop() {
	if f.cmd.Process == nil || f.cmd.ProcessState != nil {
		return
	}
	f.cmd.Process.Signal(syscall.SIGTERM)
	f.cmd.Wait()
	log, _ := os.ReadFile(filepath.Join(f.dir, "log"))
	if f.t.Failed() || strings.Contains(string(log), "ERROR") {
		f.t.Errorf("fail2ban's log:\n%s", log)
	}
}

// client runs fail2ban-client, which returns once the actions have run.
func (f *fail2ban) client(args ...string) {
	f.t.Helper()
	f.awaitLog("Jail 'sasl' started", "Jail 'short' started")
	if out, status := kit.Command(f.t, "", "fail2ban-client", append([]string{"-c", f.dir}, args...)...); status != 0 {
		f.t.Fatalf("fail2ban-client %v: %s", args, out)
	}
}

// awaitBans waits until a node has exactly these bans, each written as NETWORK:JAIL@NODE, in ascending order.
func awaitBans(t *testing.T, n *kit.Agent, want ...string) {
	t.Helper()
	holder := regexp.MustCompile(`jail (\S+) on \S+ via (\S+)`)
	testkit.Eventually(t, fmt.Sprint("the bans are ", want), func() error {
		out, status := n.Command("", "list", "banned", "--temporary", "--long")
		var got []string
		for line := range strings.Lines(out) {
			for _, match := range holder.FindAllStringSubmatch(line, -1) {
				got = append(got, strings.Fields(line)[0]+":"+match[1]+"@"+match[2])
			}
		}
		slices.Sort(got)
		if status != 0 || !slices.Equal(got, want) {
			return fmt.Errorf("the table has:\n%s", out)
		}
		return nil
	})
}

// TestFail2ban ensures that a ban on one relay makes the Postfix of another one reject the client, until the jails of all relays have
// lifted it or it expires. Bans outlast a restart of fail2ban and a loss of the quorum.
func TestFail2ban(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfix(t)
	nodes := newCluster(t)
	first := startFail2ban(t, nodes[0])
	second := startFail2ban(t, nodes[1])
	nodes[0].Must("127.0.0.0/8 DUNNO\n", "table", "import", "banned", "-", "--type", "cidr")
	nodes[0].Must("info@alias.test ann@corp.test\n", "table", "import", "virtual", "-")
	p := newPostfix(t, nodes[1].Path("run"), testkit.FreePorts(t, 1))
	p.settings["smtpd_client_restrictions"] = "check_client_access proxy:raft:banned"
	for _, parameter := range []string{"smtpd_sender_restrictions", "relay_recipient_maps", "relocated_maps"} {
		p.settings[parameter] = ""
	}
	p.start()
	postfixReplies := func(want string) {
		t.Helper()
		testkit.Within(t, testkit.LongPatience, "Postfix replies "+want, func() error {
			if reply, err := p.Rcpt("a@b.test", "info@alias.test"); !strings.Contains(reply, want) {
				return fmt.Errorf("it replies %q, %v", reply, err)
			}
			return nil
		})
	}
	postfixReplies("250")

	first.awaitReading()
	first.failLogin("127.0.0.1")
	first.failLogin("127.0.0.1")
	postfixReplies("temporarily banned")

	// Each jail lifts only its own ban, also of a network and below one.
	first.client("set", "short", "banip", "127.0.0.1", "2001:db8::7")
	second.client("set", "sasl", "banip", "127.0.0.1", "127.0.0.0/24")
	awaitBans(t, nodes[2], "127.0.0.0/24:sasl@n2", "127.0.0.1:sasl@n1", "127.0.0.1:sasl@n2", "127.0.0.1:short@n1", "2001:db8::7:short@n1")
	second.client("set", "sasl", "unbanip", "127.0.0.1", "127.0.0.0/24")
	awaitBans(t, nodes[2], "127.0.0.1:sasl@n1", "127.0.0.1:short@n1", "2001:db8::7:short@n1")

	// The bans outlive fail2ban, which can lift them after its restart.
	second.client("set", "short", "banip", "2001:db8::7")
	first.stop()
	first.start()
	first.awaitLog("[sasl] Restore Ban 127.0.0.1", "[short] Restore Ban 127.0.0.1", "[short] Restore Ban 2001:db8::7")
	awaitBans(t, nodes[2], "127.0.0.1:sasl@n1", "127.0.0.1:short@n1", "2001:db8::7:short@n1", "2001:db8::7:short@n2")
	first.client("set", "sasl", "unbanip", "127.0.0.1")
	awaitBans(t, nodes[2], "127.0.0.1:short@n1", "2001:db8::7:short@n1", "2001:db8::7:short@n2")
	first.client("unban", "--all")
	if _, err := os.Stat("/proc/thread-self/children"); err != nil {
		nodes[2].Must("", "unban", "banned", "--host", "n1")
	}
	awaitBans(t, nodes[2], "2001:db8::7:short@n2")
	postfixReplies("250")
	first.stop()

	// Without a quorum, fail2ban continues before the ban is made. TestQueue_WithoutQuorum in package bans checks how long it waits.
	nodes[0].End(syscall.SIGKILL)
	nodes[2].End(syscall.SIGKILL)
	second.client("set", "sasl", "banip", "192.0.2.7")
	if out, _ := nodes[1].Command("", "status"); !strings.Contains(out, "bans of this relay are not in effect yet") {
		t.Errorf("status does not warn: %s", out)
	}
	nodes[2].Start()
	awaitBans(t, nodes[2], "192.0.2.7:sasl@n2", "2001:db8::7:short@n2")
	second.stop()

	// A ban ends without fail2ban, and any node can lift those of a host.
	nodes[1].Must("", "ban", "banned", "127.0.0.1", "REJECT", "--for", "1s", "--jail", "brief", "--host", "mx")
	awaitBans(t, nodes[2], "192.0.2.7:sasl@n2", "2001:db8::7:short@n2")
	if out := nodes[2].Must("", "unban", "banned", "--host", "n2"); !strings.Contains(out, "lifted: 2") {
		t.Errorf("unban prints %q", out)
	}
	if out, status := nodes[2].Command("", "unban", "banned", "--host", "n2"); status != 1 {
		t.Errorf("unban without any ban exits %d: %s", status, out)
	}
}

// TestFail2ban_KeepsFailing ensures that the cluster's ban follows when fail2ban extends its own, and that a ban that somebody has lifted
// returns only with new failures of that client.
func TestFail2ban_KeepsFailing(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const guesser, customer = "192.0.2.7", "2001:db8::7"
	node := newCluster(t)[0]
	node.Must("", "table", "create", "banned", "--type", "cidr")
	server := startFail2ban(t, node)
	server.awaitReading()

	// extendBan lets a client fail until its ban has a new end.
	extendBan := func(client string) {
		t.Helper()
		before, _ := node.Command("", "get", "banned", client, "--json")
		testkit.Within(t, testkit.LongPatience, "the ban of "+client+" has a new end", func() error {
			server.failLogin(client)
			if after, status := node.Command("", "get", "banned", client, "--json"); status != 0 || after == before {
				return fmt.Errorf("the table has: %s", after)
			}
			return nil
		})
	}
	for range 2 {
		extendBan(customer)
		extendBan(guesser)
	}

	// The last failures of the customer must be known to fail2ban before the ban is lifted.
	server.failLogin("192.0.2.99")
	server.awaitLog("Found 192.0.2.99")
	node.Must("", "delete", "banned", customer, "--temporary")
	extendBan(guesser)
	extendBan(guesser)
	awaitBans(t, node, guesser+":sasl@n1")

	extendBan(customer)
	awaitBans(t, node, guesser+":sasl@n1", customer+":sasl@n1")
}
