package routing

import (
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/client"
	"postraft/proxy/postcmd"
)

// labSettings adapts Postfix to the lab. A site's main.cf follows it. {dir} stands for the directory of the lab.
const labSettings = `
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
proxymap unix - - n - 1 postraft_proxymap -n proxymap --run-dir {run} --passthrough proxymap-local
proxymap-local unix - - n - - proxymap -n proxymap
`

// A lab is a kit.Relay with its surroundings. The agent runs as nobody, so that it has no more access than in production.
type lab struct {
	*kit.Relay
	t       testing.TB
	network *network
	sink    *kit.Sink
	client  *client.Client
	expand  *strings.Replacer // of the placeholders in the configuration
}

// newLab returns a lab whose Postfix has not been started. agentFlags may contain {dir}.
func newLab(t testing.TB, agentFlags ...string) *lab {
	postfix := kit.NewPostfix(t)
	agent := kit.NewCluster(t, kit.ClusterConfig{Size: 1, Program: kit.Program(t, "postraft")})[0]
	certificate := testkit.NewCA(t).Issue("mx", nil)
	l := &lab{
		Relay:   &kit.Relay{Postfix: postfix, Agent: agent}, // Its ports are in the network of the lab.
		t:       t,
		network: newNetwork(t, postfix.Dir),
		sink:    &kit.Sink{},
		client:  agent.Admin(time.Minute),
		expand: strings.NewReplacer(
			"{dir}", postfix.Dir,
			"{run}", agent.Path("run"),
			"{cert}", certificate.Cert,
			"{key}", certificate.Key),
	}
	l.Thread = l.network.Thread
	l.network.serve(remotePort, l.sink.Handle)
	l.network.serve(lmtpPort, l.sink.Handle)
	l.network.serve(policyPort, servePolicy)
	l.network.serve(saslPort, serveSASL)
	l.Mkdir("mail", "root", 0o777|fs.ModeSticky)
	l.configure("", "")
	l.startAgent(agentFlags)
	return l
}

// write creates a file in the configuration directory, and returns its path. The text may have placeholders.
func (l *lab) write(name, text string) string {
	return l.Write(name, l.expand.Replace(text))
}

// startAgent starts a cluster of one node.
func (l *lab) startAgent(flags []string) {
	l.Agent.Thread = l.network.Thread
	l.Agent.RunAs("nobody")
	l.Agent.Args = append(l.Agent.Args, "--name", "mx")
	l.Attach(l.Agent)
	for _, flag := range flags {
		l.Agent.Args = append(l.Agent.Args, l.expand.Replace(flag))
	}
	l.Agent.Start()
	l.Agent.AwaitReady(1)
}

// raftTable creates or replaces a raft table, and returns its name for main.cf.
func (l *lab) raftTable(name, typ, text string) string {
	out, status := l.Agent.Command(text, "table", "import", name, "-", "--type", typ, "--force")
	if status != 0 {
		l.t.Fatalf("import %s: %s", name, out)
	}
	return "proxy:raft:" + name
}

// compile writes a file and builds its database with postmap or postalias. It returns type:path.
func (l *lab) compile(program, typ, name, text string) string {
	table := typ + ":" + l.write(name, text)
	stderr, err := postcmd.RunPostfix(l.t.Context(), l.Path("etc"), program, nil, nil, table)
	if err != nil {
		l.t.Fatalf("%s %s: %v: %s", program, table, err, stderr)
	}
	return table
}

// configure writes main.cf and master.cf, with the settings and services of the lab first.
func (l *lab) configure(mainCF, masterCF string) {
	l.write("main.cf", l.BaseSettings()+labSettings+mainCF)
	l.write("master.cf", labServices+masterCF)
}

// reset ends Postfix, and discards its configuration, queue and log.
func (l *lab) reset() {
	l.Kill()
	l.configure("", "")
	for _, file := range l.QueueFiles("incoming", "active", "deferred", "defer", "bounce", "hold") {
		kit.Must(l.t, os.Remove(file))
	}
	l.ClearLog()
}

// startPostfix starts master(8), which fails on purpose for some sites.
func (l *lab) startPostfix() {
	if l.TryStart() != nil {
		return
	}
	// The agent reads private tables through the front end, which starts with the first lookup, even a refused one.
	postcmd.Commands(l.Config()).Lookup(l.t.Context(), "proxy:unix:passwd.byname", "root")
}
