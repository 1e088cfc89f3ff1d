package routing

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/dict/testkit"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/proxy"
	"postraft/proxy/master"
)

// labSettings adapts Postfix to the lab. A site's main.cf follows it. {dir} stands for the directory of the lab.
const labSettings = `
compatibility_level = 3.6
queue_directory = {dir}/q
data_directory = {dir}/d
daemon_directory = {dir}/sbin
maillog_file = {dir}/log
maillog_file_prefixes = {dir}
syslog_name = lab-${service_name?$service_name}
enable_long_queue_ids = yes
mail_spool_directory = {dir}/mail
virtual_mailbox_base = {dir}/mail
forward_path = {dir}/etc/forward.$user
biff = no
alias_maps =
myhostname = mx.local.test
inet_protocols = ipv4
smtp_tcp_port = 2526
smtp_connection_cache_on_demand = no
smtpd_sasl_type = dovecot
smtpd_sasl_path = inet:127.0.0.1:12345
smtpd_tls_cert_file = {cert}
smtpd_tls_key_file = {key}
smtpd_client_connection_count_limit = 0
smtpd_error_sleep_time = 0
postscreen_greet_wait = 1s
in_flow_delay = 0
notify_classes =
minimal_backoff_time = 1h
maximal_backoff_time = 1h
`

// labServices are the services that every site has. An entry of the site's master.cf replaces one of the same name.
const labServices = `
pickup unix n - n 60 1 pickup
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
flush unix n - n 1000? 0 flush
smtp unix - - n - - smtp
relay unix - - n - - smtp
error unix - - n - - error
retry unix - - n - - error
discard unix - - n - - discard
local unix - n n - - local
virtual unix - n n - - virtual
lmtp unix - - n - - lmtp
anvil unix - - n - 1 anvil
scache unix - - n - 1 scache
dnsblog unix - - n - 0 dnsblog
tlsmgr unix - - n 1000? 1 tlsmgr
postlog unix-dgram n - n - 1 postlogd
proxymap unix - - n - 1 postraft_proxymap -n proxymap --run-dir {dir}/run --passthrough proxymap-local
proxymap-local unix - - n - - proxymap -n proxymap
`

// A lab is a relay with its surroundings. The agent runs as nobody, so that it has no more access than in production.
type lab struct {
	t       testing.TB
	dir     string // its path is short, because that of a socket is limited
	network *network
	sink    *sink
	client  *client.Client
	expand  *strings.Replacer // of the placeholders in the configuration

	stopPostfix func() // does nothing while Postfix is not running
}

// newLab returns a lab whose Postfix has not been started. agentFlags may contain {dir}.
func newLab(t testing.TB, agentFlags ...string) *lab {
	needPostfix(t)
	dir, err := os.MkdirTemp("", "pr")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })

	certificate := testkit.NewCA(t).Issue("mx", nil)
	l := &lab{
		t:           t,
		dir:         dir,
		network:     newNetwork(t, dir),
		sink:        &sink{},
		client:      client.New(filepath.Join(dir, "run", api.AdminSocket), time.Minute),
		expand:      strings.NewReplacer("{dir}", dir, "{cert}", certificate.Cert, "{key}", certificate.Key),
		stopPostfix: func() {},
	}
	l.network.serve(remotePort, l.sink.serve)
	l.network.serve(lmtpPort, l.sink.serve)
	l.network.serve(policyPort, servePolicy)
	l.network.serve(saslPort, serveSASL)
	l.installPostfix()
	l.startAgent(agentFlags)
	t.Cleanup(func() { l.stopPostfix() })
	return l
}

// path returns the path of a file in the lab.
func (l *lab) path(name string) string {
	return filepath.Join(l.dir, name)
}

// mkdir creates a directory for a user.
func (l *lab) mkdir(name, owner string, mode fs.FileMode) {
	must(l.t, os.MkdirAll(l.path(name), mode))
	must(l.t, os.Chmod(l.path(name), mode))
	l.chown(l.path(name), owner)
}

func (l *lab) chown(path, owner string) {
	account, err := master.LookupAccount(owner)
	must(l.t, err)
	must(l.t, os.Chown(path, account.UID, account.GID))
}

// write creates a file in the configuration directory, and returns its path.
func (l *lab) write(name, text string) string {
	path := l.path("etc/" + name)
	must(l.t, os.WriteFile(path, []byte(l.expand.Replace(text)), 0o644))
	must(l.t, os.Chmod(path, 0o644))
	old := time.Now().Add(-time.Minute) // Postfix waits for a file that has just been written.
	must(l.t, os.Chtimes(path, old, old))
	return path
}

// installPostfix creates the directories of the instance.
func (l *lab) installPostfix() {
	for _, name := range []string{".", "etc", "q", "q/pid"} {
		l.mkdir(name, "root", 0o755)
	}
	for _, name := range strings.Fields("active bounce corrupt defer deferred flush hold incoming maildrop private public saved trace ../d") {
		l.mkdir("q/"+name, "postfix", 0o700)
	}
	l.mkdir("mail", "root", 0o777|fs.ModeSticky)
	l.mkdir("sbin", "root", 0o755)

	defaults, err := proxy.Postconf(l.t.Context(), "", "-d", "daemon_directory")
	must(l.t, err)
	daemons, err := filepath.Glob(defaults["daemon_directory"] + "/*")
	must(l.t, err)
	for _, daemon := range daemons {
		must(l.t, os.Symlink(daemon, l.path("sbin/"+filepath.Base(daemon))))
	}
	frontEnd := l.path("sbin/postraft_proxymap")
	must(l.t, os.RemoveAll(frontEnd))
	must(l.t, os.Symlink(filepath.Join(programs, "postraft-proxymap"), frontEnd))
	l.configure("", "")
}

// run starts a process in the network, and returns a channel that is closed when it exits, and the function that ends it.
func (l *lab) run(cmd *exec.Cmd) (exited <-chan struct{}, stop func()) {
	must(l.t, l.network.do(cmd.Start))
	done := make(chan struct{})
	go func() {
		defer close(done)
		cmd.Wait()
	}()
	return done, func() {
		cmd.Process.Signal(syscall.SIGTERM)
		<-done
	}
}

// startAgent starts a cluster of one node.
func (l *lab) startAgent(flags []string) {
	l.mkdir("agent", "nobody", 0o700)
	l.mkdir("run", "nobody", 0o755)
	secret, err := exec.Command(filepath.Join(programs, "postraft"), "keygen").Output()
	must(l.t, err)
	must(l.t, os.WriteFile(l.path("agent/secret"), secret, 0o600))
	l.chown(l.path("agent/secret"), "nobody")

	nobody, err := master.LookupAccount("nobody")
	must(l.t, err)
	agent := exec.Command(filepath.Join(programs, "postraft"), "agent", "--name", "mx", "--bootstrap-expect", "1", "--http", "",
		"--bind", "127.0.0.1:7000", "--gossip", "127.0.0.1:7001", "--data-dir", l.path("agent/data"), "--run-dir", l.path("run"),
		"--secret-file", l.path("agent/secret"), "--postfix-config", l.path("etc"))
	for _, flag := range flags {
		agent.Args = append(agent.Args, l.expand.Replace(flag))
	}
	agent.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(nobody.UID), Gid: uint32(nobody.GID)}}
	_, stop := l.run(agent)
	l.t.Cleanup(stop)

	testkit.Eventually(l.t, "the agent", func() error {
		out, status := l.postraft("", "table", "create", "ready")
		if status != 0 {
			return errors.New(out)
		}
		return nil
	})
}

// postraft runs a command as the operator, and returns its output and exit code.
func (l *lab) postraft(stdin string, args ...string) (out string, status int) {
	cmd := exec.Command(filepath.Join(programs, "postraft"), append(args, "--run-dir", l.path("run"))...)
	cmd.Stdin = strings.NewReader(stdin)
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		l.t.Fatal(err)
	}
	return string(output), cmd.ProcessState.ExitCode()
}

// raftTable creates or replaces a raft table, and returns its name for main.cf.
func (l *lab) raftTable(name, typ, text string) string {
	out, status := l.postraft(text, "table", "import", name, "-", "--type", typ, "--force")
	if status != 0 {
		l.t.Fatalf("import %s: %s", name, out)
	}
	return "proxy:raft:" + name
}

// compile writes a file and builds its database with postmap or postalias. It returns type:path.
func (l *lab) compile(program, typ, name, text string) string {
	table := typ + ":" + l.write(name, text)
	stderr, err := proxy.RunPostfix(l.t.Context(), l.path("etc"), program, nil, nil, table)
	if err != nil {
		l.t.Fatalf("%s %s: %v: %s", program, table, err, stderr)
	}
	return table
}

// configure writes main.cf and master.cf, with the settings and services of the lab first.
func (l *lab) configure(mainCF, masterCF string) {
	l.write("main.cf", labSettings+mainCF)
	l.write("master.cf", labServices+masterCF)
}

// reset stops Postfix, and discards its configuration, queue and log.
func (l *lab) reset() {
	l.stopPostfix()
	l.stopPostfix = func() {}
	l.configure("", "")
	for _, file := range l.queueFiles("incoming", "active", "deferred", "defer", "bounce", "hold") {
		must(l.t, os.Remove(file))
	}
	must(l.t, os.WriteFile(l.path("log"), nil, 0o644))
	l.chown(l.path("log"), "postfix")
}

// startPostfix starts master(8) without the slow checks of postfix(1). It returns when the daemon listens or has failed.
func (l *lab) startPostfix() {
	exited, stop := l.run(exec.Command(l.path("sbin/master"), "-c", l.path("etc")))
	l.stopPostfix = func() {
		stop()
		l.awaitDaemons()
	}
	running := false
	testkit.Eventually(l.t, "master(8)", func() error {
		select {
		case <-exited:
			return nil
		default:
			running = strings.Contains(l.log(), "daemon started")
		}
		if !running {
			return errors.New("it has not started")
		}
		return nil
	})

	// The agent reads private tables through the front end, which starts with the first lookup, even a refused one.
	if running {
		proxy.Postmap(l.t.Context(), l.path("etc"), "proxy:unix:passwd.byname", "root")
	}
}

// awaitDaemons waits for the daemons that outlive master(8). Postfix shares its ports with SO_REUSEPORT, so a remaining smtpd(8)
// would take connections from the next instance.
func (l *lab) awaitDaemons() {
	queue, err := filepath.EvalSymlinks(l.path("q"))
	must(l.t, err)
	testkit.Eventually(l.t, "the end of the daemons", func() error {
		links, err := filepath.Glob("/proc/[0-9]*/cwd")
		must(l.t, err)
		for _, link := range links {
			dir, err := os.Readlink(link)
			if err == nil && dir == queue {
				return fmt.Errorf("%s is still the queue directory", link)
			}
		}
		return nil
	})
}

// log returns Postfix's log.
func (l *lab) log() string {
	text, err := os.ReadFile(l.path("log"))
	must(l.t, err)
	return string(text)
}

// queueFiles returns the paths of the files in some queues.
func (l *lab) queueFiles(queues ...string) []string {
	var files []string
	for _, queue := range queues {
		filepath.WalkDir(l.path("q/"+queue), func(path string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() {
				files = append(files, path)
			}
			return nil
		})
	}
	return files
}
