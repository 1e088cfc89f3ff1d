package agent

import (
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/access/apicert"
)

// Settings are the settings of an agent, as postraft.cf(5) describes them. Each one is a flag in
// Flags. Parse the command line with Flags, and then call Load.
type Settings struct {
	Flags       *pflag.FlagSet
	Node        cluster.Config // only the fields that have a setting
	CheckConfig bool

	config       string
	runDir       string
	secretFile   string
	reset        bool
	leaveOnStop  bool
	leaveTimeout time.Duration

	maxMemory     int64 // in bytes; 0 if unknown
	snapshotDir   string
	snapshotEvery time.Duration
	snapshotKeep  int
	snapshotGroup string
	reloadFile    string

	proxymapSockets   []string
	proxywriteSockets []string
	passthroughRead   string
	passthroughWrite  string
	mailVersion       string
	noSharedAnswers   bool

	http               string // ADDR:PORT; empty means off
	api                string // ADDR:PORT; empty means off
	apiCertificate     apicert.Certificate
	apiUserHeader      string
	apiProxySecretFile string

	logFormat string
	syslog    bool

	reloadable

	environ  []string          // the environment that Load was given
	origin   map[string]string // where each flag was set; defaults have no element
	warnings []string

	// reloadErr is why the last reload failed. It is kept here because it outlives a restart of the node.
	reloadErr error
}

// NewSettings returns settings with their default values.
func NewSettings() *Settings {
	s := &Settings{
		Flags:  pflag.NewFlagSet("agent", pflag.ContinueOnError),
		origin: map[string]string{},
	}
	s.addProcessFlags()
	s.addNetworkFlags()
	s.addMembershipFlags()
	s.addTableFlags()
	s.addPostfixFlags()
	s.addHTTPFlags()
	s.addObsoleteFlags()
	return s
}

// hasAPICertificate reports whether the operator provides the certificate of the HTTPS API.
func (s *Settings) hasAPICertificate() bool {
	return s.apiCertificate != apicert.Certificate{}
}

// addBool adds a flag that is off by default and needs no value on the command line.
func (s *Settings) addBool(target *bool, name, usage string) {
	flag := s.Flags.VarPF(single(target, "yes|no", "false", parseBool), name, "", usage)
	flag.NoOptDefVal = "yes"
}

func (s *Settings) addProcessFlags() {
	s.Flags.Var(single(&s.config, "FILE", "", text()), "config",
		"configuration file (default: "+defaultConfigFile+", if it exists)")
	s.Flags.Var(single(&s.Node.DataDir, "DIR", defaultDataDir, text(notEmpty)), "data-dir",
		"directory for the raft log, snapshots and node ID")
	s.Flags.Var(single(&s.runDir, "DIR", api.DefaultRunDir, text(notEmpty, CheckSocketDir)), "run-dir",
		"directory for the agent's sockets; give the other commands the same --run-dir")
	s.addBool(&s.reset, "reset",
		"discard this node's data and fetch it from the cluster again (command line only)")
	s.addBool(&s.CheckConfig, "check-config",
		"check the configuration, print the effective settings, and exit (command line only)")

	s.Flags.Var(single(&s.logLevel, "LEVEL", "info", parseLogLevel), "log-level",
		"minimum level of log messages: debug, info, warn or error")
	s.Flags.Var(single(&s.logFormat, "FORMAT", "text", text(oneOf("text", "json"))), "log-format",
		"format of the log: text or json")
	s.addBool(&s.syslog, "syslog",
		"log to the mail facility of syslog instead of standard error")
}

func (s *Settings) addNetworkFlags() {
	node := &s.Node
	s.Flags.Var(single(&node.Bind, "ADDR:PORT", "0.0.0.0:7950", text(checkAddress)), "bind",
		"listen address for raft and requests between nodes (TCP, mutual TLS)")
	s.Flags.Var(single(&node.Gossip, "ADDR:PORT", "0.0.0.0:7951", text(checkAddress)), "gossip",
		"listen address for gossip (TCP and UDP, encrypted)")
	s.Flags.Var(single(&node.Advertise, "ADDR", "", text(checkHost)), "advertise",
		"address at which other nodes reach this one (default: the source address towards the join hosts)")
	s.Flags.Var(single(&node.HeartbeatTimeout, "DURATION", "500ms", duration(50*time.Millisecond)), "heartbeat-timeout",
		"how long a follower waits for the leader before it starts an election; use at least three times the longest round-trip time")

	s.Flags.Var(single(&s.secretFile, "FILE", "/etc/postraft/secret", text(notEmpty)), "secret-file",
		"file with the cluster secret (see postraft keygen)")
	s.Flags.Var(single(&node.Certificates.Cert, "FILE", "", text()), "tls-cert",
		"certificate of this node, required in addition to the secret; needs --tls-key and --tls-ca")
	s.Flags.Var(single(&node.Certificates.Key, "FILE", "", text()), "tls-key",
		"private key for --tls-cert")
	s.Flags.Var(single(&node.Certificates.CA, "FILE", "", text()), "tls-ca",
		"CA that signs the certificates of all nodes")
}

func (s *Settings) addMembershipFlags() {
	node := &s.Node
	hostname, _ := os.Hostname()
	shortHostname, _, _ := strings.Cut(hostname, ".")
	s.Flags.Var(single(&node.Name, "NAME", shortHostname, text(checkNodeName)), "name",
		"name of this node, unique in the cluster")
	s.Flags.Var(list(&node.Join, "HOST[:PORT]", text()), "join",
		"gossip or raft address of any member, or an SRV name; retried until it succeeds (repeatable)")
	s.Flags.Var(single(&node.BootstrapExpect, "N", "0", number(0)), "bootstrap-expect",
		"bootstrap a new cluster once N nodes with this setting have found each other")

	s.addBool(&node.Nonvoter, "nonvoter",
		"run as a read replica that never votes")
	s.Flags.Var(single(&node.Voters, "N", "5", number(1)), "voters",
		"number of voters that the cluster maintains")
	s.Flags.Var(single(&node.Zone, "NAME", "", text(optional(checkNodeName))), "zone",
		"location of this relay; voters are spread across zones")
	s.Flags.Var(single(&node.DeadAfter, "DURATION", "10m", duration(time.Second)), "dead-after",
		"replace a voter that has been unreachable this long with a non-voter, if there is one")
	s.Flags.Var(single(&node.RemoveAfter, "DURATION", "never", parseRemoveAfter), "remove-after",
		"remove a member that has been unreachable this long")

	s.addBool(&s.leaveOnStop, "leave-on-stop",
		"leave the cluster on SIGTERM; for containers without a persistent disk")
	s.Flags.Var(single(&s.leaveTimeout, "DURATION", cluster.DefaultLeaveTimeout.String(), duration(time.Second)), "leave-timeout",
		"how long --leave-on-stop keeps trying before the agent exits with an error")
}

func (s *Settings) addTableFlags() {
	node := &s.Node
	s.Flags.Var(single(&node.MaxStaleness, "DURATION", "0", duration(0)), "max-staleness",
		"defer lookups after this long without contact with a leader (default: 0, no limit)")
	s.Flags.Var(single(&s.staleRecipients, "ACTION", "defer", text(oneOf("defer", "reject"))), "stale-recipients",
		"what Postfix does with unknown recipients while a table may lack recent changes: defer or reject")
	s.Flags.Var(single(&s.maxMemory, "SIZE", "", parseSize), "max-memory",
		"memory of the agent, from which its memory budget is derived (default: the memory of the host or cgroup)")
	s.Flags.Var(single(&node.MaxTableBytes, "SIZE", "", parseSize), "max-table-bytes",
		"memory limit for all tables and their compiled rules (default: a quarter of the agent's memory)")
	s.Flags.Var(single(&node.CheckEvery, "DURATION", "1m", duration(time.Second)), "check-every",
		"how often the leader compares the table digests of all nodes")

	s.Flags.Var(single(&s.snapshotDir, "DIR", "", text()), "snapshot-dir",
		"save automatic snapshots of this node in DIR (default: off)")
	s.Flags.Var(single(&s.snapshotEvery, "DURATION", "1h", duration(time.Second)), "snapshot-every",
		"interval between automatic snapshots; none is saved if nothing has changed")
	s.Flags.Var(single(&s.snapshotKeep, "N", "24", number(1)), "snapshot-keep",
		"number of automatic snapshots to keep")
	s.Flags.Var(single(&s.snapshotGroup, "GROUP", "", text()), "snapshot-group",
		"let the group with this name or ID read the automatic snapshots (default: only the agent's user)")

	s.Flags.Var(list(&s.mirrors, "TABLE=TYPE:PATH", parseMirror), "mirror",
		"keep the local Postfix table TYPE:PATH in sync with the raft table TABLE (repeatable)")
	s.Flags.Var(single(&s.reloadFile, "FILE", "", text()), "reload-file",
		"create FILE when a changed mirror needs a reload of Postfix; the systemd unit sets this")
	s.Flags.Var(list(&s.watchFiles, "[TYPE:]TABLE=FILE", parseWatchFile), "watch-file",
		"import FILE into TABLE whenever it changes; TYPE applies to a new table (default: hash; repeatable)")
	s.Flags.Var(list(&s.watchOptions, "TABLE:OPTION=VALUE", parseWatchOption), "watch-option",
		"option for the watched file of TABLE: format, or for CSV columns, value, separator, header, encoding, duplicates or dates "+
			"(repeatable)")
	s.Flags.Var(list(&s.sources, "[TYPE:]TABLE=KIND:PATH", parseSource), "source",
		"synchronize TABLE from mysql:FILE, pgsql:FILE, ldap:FILE, postraft:FILE or command:PROGRAM; "+
			"fallback: before one of the first three keeps a fallback copy of that Postfix table (repeatable)")
	s.Flags.Var(list(&s.sourceIntervals, "[TABLE=]DURATION", parseSourceInterval), "source-interval",
		"interval between syncs of all sources, or of the source of TABLE (default: 1m, and down to 2s for SQL and LDAP; repeatable)")
	s.Flags.Var(list(&s.noConfirmation, "TABLE", parseNoConfirmation), "no-confirmation",
		"answer the lookups in the migrated TABLE without asking its SQL or LDAP server, which is faster, but a change takes effect "+
			"only with the next sync; * means all tables (repeatable)")
}

func (s *Settings) addPostfixFlags() {
	s.Flags.Var(single(&s.postfixConfig, "DIR", "", text()), "postfix-config",
		"configuration directory of the Postfix instance (default: that of postconf)")
	s.Flags.Var(list(&s.aliases, "TYPE:NAME=TABLE", ParseAlias), "alias",
		"serve lookups in the table TYPE:NAME from the raft table TABLE (repeatable)")
	s.addBool(&s.noSharedAnswers, "no-shared-answers",
		"send every lookup in an SQL or LDAP table to its server, even if an identical one was answered in the last 250ms")

	s.Flags.Var(list(&s.proxymapSockets, "PATH", text()), "proxymap-socket",
		"serve proxymap on this socket, without master(8) (repeatable)")
	s.Flags.Var(list(&s.proxywriteSockets, "PATH", text()), "proxywrite-socket",
		"serve proxywrite on this socket, without master(8) (repeatable)")
	s.Flags.Var(single(&s.readMaps, "LIST", "", text()), "proxy-read-maps",
		"tables approved on the proxymap sockets (default: Postfix's proxy_read_maps)")
	s.Flags.Var(single(&s.writeMaps, "LIST", "", text()), "proxy-write-maps",
		"tables approved on the proxywrite sockets (default: Postfix's proxy_write_maps)")
	s.addBool(&s.approveRaft, "approve-all-raft",
		"approve every raft table on the sockets")
	s.Flags.Var(single(&s.passthroughRead, "SOCKET", "", text()), "passthrough-read",
		"socket of the stock proxymap(8), which serves non-raft tables for the proxymap sockets")
	s.Flags.Var(single(&s.passthroughWrite, "SOCKET", "", text()), "passthrough-write",
		"socket of the stock proxywrite, which serves non-raft tables for the proxywrite sockets")
	s.Flags.Var(single(&s.mailVersion, "VERSION", "", text(checkMailVersion)), "mail-version",
		"Postfix version whose protocol the sockets speak (default: the installed one, or 3.7)")
}

func (s *Settings) addHTTPFlags() {
	s.Flags.Var(single(&s.http, "ADDR:PORT", "127.0.0.1:7952", text(optional(checkAddress))), "http",
		"listen address for /metrics, /livez, /readyz and the status page (empty: off)")
	s.Flags.Var(single(&s.api, "ADDR:PORT", "", text(optional(checkAddress))), "api",
		"listen address for the HTTPS API and the console (default: off)")
	s.Flags.Var(single(&s.apiCertificate.Cert, "FILE", "", text()), "api-cert",
		"certificate for --api (default: self-signed by the agent)")
	s.Flags.Var(single(&s.apiCertificate.Key, "FILE", "", text()), "api-key",
		"private key for --api-cert")
	s.Flags.Var(single(&s.apiUserHeader, "NAME", "", text(optional(checkHeaderName))), "api-user-header",
		"header in which a reverse proxy names the person who has logged in (default: off)")
	s.Flags.Var(single(&s.apiProxySecretFile, "FILE", "", text()), "api-proxy-secret-file",
		"secret that the proxy must send for --api-user-header to count")
}

// addObsoleteFlags adds the hidden settings of releases before 1.0.
func (s *Settings) addObsoleteFlags() {
	s.Flags.Var(single(new(string), "wal|bolt", "", text(oneOf("wal", "bolt"))), "log-store", "")
	s.Flags.MarkHidden("log-store")
	s.Flags.Var(single(&s.watchMaxChange, "P%", "", client.ParsePercent), "watch-max-change", "")
	s.Flags.MarkHidden("watch-max-change")
}
