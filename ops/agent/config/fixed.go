package config

import (
	"net/netip"
	"os"
	"strings"
	"time"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/server/apicert"
)

// Fixed has the settings that keep their values until the process exits. A reload only logs that they have changed.
type Fixed struct {
	Node cluster.Config // a copy of Settings.Node, which is what the flags for the node must set

	ConfigFile   string
	RunDir       string
	SecretFile   string
	Reset        bool
	LeaveOnStop  bool
	LeaveTimeout time.Duration

	MaxMemory     int64 // in bytes; 0 if unknown
	SnapshotDir   string
	SnapshotEvery time.Duration
	SnapshotKeep  int
	SnapshotGroup string
	ReloadFile    string

	ProxymapSockets   []string
	ProxywriteSockets []string
	PassthroughRead   string
	PassthroughWrite  string
	MailVersion       string
	NoSharedAnswers   bool

	HTTP               string // ADDR:PORT; empty means off
	API                string // ADDR:PORT; empty means off
	APICertificate     apicert.Certificate
	APIUserHeader      string
	APIProxySecretFile string

	LogFormat string
	Syslog    bool
}

func (s *Settings) addFixedFlags() {
	s.addProcessFlags()
	s.addNetworkFlags()
	s.addMembershipFlags()
	s.addTableFlags()
	s.addPostfixFlags()
	s.addHTTPFlags()
	s.addObsoleteFlags()
}

func (s *Settings) addProcessFlags() {
	s.Flags.Var(single(&s.fixed.ConfigFile, "FILE", "", text()), "config",
		"configuration file (default: "+DefaultFile+", if it exists)")
	s.Flags.Var(single(&s.Node.DataDir, "DIR", DefaultDataDir, text(notEmpty)), "data-dir",
		"directory for the raft log, snapshots and node ID")
	s.Flags.Var(single(&s.fixed.RunDir, "DIR", api.DefaultRunDir, text(notEmpty, CheckSocketDir)), "run-dir",
		"directory for the agent's sockets; give the other commands the same --run-dir")
	addBool(s.Flags, &s.fixed.Reset, "reset",
		"discard this node's data and fetch it from the cluster again (command line only)")
	addBool(s.Flags, &s.CheckConfig, "check-config",
		"check the configuration, print the effective settings, and exit (command line only)")

	s.Flags.Var(single(&s.fixed.LogFormat, "FORMAT", "text", text(oneOf("text", "json"))), "log-format",
		"format of the log: text or json")
	addBool(s.Flags, &s.fixed.Syslog, "syslog",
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

	s.Flags.Var(single(&s.fixed.SecretFile, "FILE", "/etc/postraft/secret", text(notEmpty)), "secret-file",
		"file with the cluster secret (see postraft keygen)")
	s.Flags.Var(single(&node.Certificates.Cert, "FILE", "", text()), "tls-cert",
		"certificate of this node, required in addition to the secret; needs --tls-key and --tls-ca")
	s.Flags.Var(single(&node.Certificates.Key, "FILE", "", text()), "tls-key",
		"private key for --tls-cert")
	s.Flags.Var(single(&node.Certificates.CA, "FILE", "", text()), "tls-ca",
		"CA that signs the certificates of all nodes")
}

// defaultNodeName returns the short form of a host name. A name that is an IP address stays whole, because its first number is the same on
// all hosts of a network.
func defaultNodeName(hostname string) string {
	if _, err := netip.ParseAddr(hostname); err == nil {
		return hostname
	}
	short, _, _ := strings.Cut(hostname, ".")
	return short
}

func (s *Settings) addMembershipFlags() {
	node := &s.Node
	hostname, _ := os.Hostname()
	s.Flags.Var(single(&node.Name, "NAME", defaultNodeName(hostname), text(checkNodeName)), "name",
		"name of this node, unique in the cluster")
	s.Flags.Var(list(&node.Join, "HOST[:PORT]", text()), "join",
		"gossip or raft address of any member, or an SRV name; retried until it succeeds (repeatable)")
	s.Flags.Var(single(&node.BootstrapExpect, "N", "0", number(0)), "bootstrap-expect",
		"bootstrap a new cluster once N nodes with this setting have found each other")

	addBool(s.Flags, &node.Nonvoter, "nonvoter",
		"run as a read replica that never votes")
	s.Flags.Var(single(&node.Voters, "N", "5", number(1)), "voters",
		"number of voters that the cluster maintains")
	s.Flags.Var(single(&node.Zone, "NAME", "", text(optional(checkNodeName))), "zone",
		"location of this relay; voters are spread across zones")
	s.Flags.Var(single(&node.DeadAfter, "DURATION", "10m", duration(time.Second)), "dead-after",
		"replace a voter that has been unreachable this long with a non-voter, if there is one")
	s.Flags.Var(single(&node.RemoveAfter, "DURATION", "never", parseRemoveAfter), "remove-after",
		"remove a member that has been unreachable this long")

	addBool(s.Flags, &s.fixed.LeaveOnStop, "leave-on-stop",
		"leave the cluster on SIGTERM; for containers without a persistent disk")
	s.Flags.Var(single(&s.fixed.LeaveTimeout, "DURATION", cluster.DefaultLeaveTimeout.String(), duration(time.Second)), "leave-timeout",
		"how long --leave-on-stop keeps trying before the agent exits with an error")
}

func (s *Settings) addTableFlags() {
	node := &s.Node
	s.Flags.Var(single(&node.MaxStaleness, "DURATION", "0", duration(0)), "max-staleness",
		"defer lookups after this long without contact with a leader (default: 0, no limit)")
	s.Flags.Var(single(&s.fixed.MaxMemory, "SIZE", "", parseSize), "max-memory",
		"memory of the agent, from which its memory budget is derived (default: the memory of the host or cgroup)")
	s.Flags.Var(single(&node.MaxTableBytes, "SIZE", "", parseSize), "max-table-bytes",
		"memory limit for all tables and their compiled rules (default: a quarter of the agent's memory)")
	s.Flags.Var(single(&node.CheckEvery, "DURATION", "1m", duration(time.Second)), "check-every",
		"how often the leader compares the table digests of all nodes")

	s.Flags.Var(single(&s.fixed.SnapshotDir, "DIR", "", text()), "snapshot-dir",
		"save automatic snapshots of this node in DIR (default: off)")
	s.Flags.Var(single(&s.fixed.SnapshotEvery, "DURATION", "1h", duration(time.Second)), "snapshot-every",
		"interval between automatic snapshots; none is saved if nothing has changed")
	s.Flags.Var(single(&s.fixed.SnapshotKeep, "N", "24", number(1)), "snapshot-keep",
		"number of automatic snapshots to keep")
	s.Flags.Var(single(&s.fixed.SnapshotGroup, "GROUP", "", text()), "snapshot-group",
		"let the group with this name or ID read the automatic snapshots (default: only the agent's user)")

	s.Flags.Var(single(&s.fixed.ReloadFile, "FILE", "", text()), "reload-file",
		"create FILE when a changed mirror needs a reload of Postfix; the systemd unit sets this")
}

func (s *Settings) addPostfixFlags() {
	addBool(s.Flags, &s.fixed.NoSharedAnswers, "no-shared-answers",
		"send every lookup in an SQL or LDAP table to its server, even if an identical one was answered in the last 250ms")

	s.Flags.Var(list(&s.fixed.ProxymapSockets, "PATH", text()), "proxymap-socket",
		"serve proxymap on this socket, without master(8) (repeatable)")
	s.Flags.Var(list(&s.fixed.ProxywriteSockets, "PATH", text()), "proxywrite-socket",
		"serve proxywrite on this socket, without master(8) (repeatable)")
	s.Flags.Var(single(&s.fixed.PassthroughRead, "SOCKET", "", text()), "passthrough-read",
		"socket of the stock proxymap(8), which serves non-raft tables for the proxymap sockets")
	s.Flags.Var(single(&s.fixed.PassthroughWrite, "SOCKET", "", text()), "passthrough-write",
		"socket of the stock proxywrite, which serves non-raft tables for the proxywrite sockets")
	s.Flags.Var(single(&s.fixed.MailVersion, "VERSION", "", text(checkMailVersion)), "mail-version",
		"Postfix version whose protocol the sockets speak (default: the installed one, or 3.7)")
}

func (s *Settings) addHTTPFlags() {
	s.Flags.Var(single(&s.fixed.HTTP, "ADDR:PORT", "127.0.0.1:7952", text(optional(checkAddress))), "http",
		"listen address for /metrics, /livez, /readyz and the status page (empty: off)")
	s.Flags.Var(single(&s.fixed.API, "ADDR:PORT", "", text(optional(checkAddress))), "api",
		"listen address for the HTTPS API and the console (default: off)")
	s.Flags.Var(single(&s.fixed.APICertificate.Cert, "FILE", "", text()), "api-cert",
		"certificate for --api (default: self-signed by the agent)")
	s.Flags.Var(single(&s.fixed.APICertificate.Key, "FILE", "", text()), "api-key",
		"private key for --api-cert")
	s.Flags.Var(single(&s.fixed.APIUserHeader, "NAME", "", text(optional(checkHeaderName))), "api-user-header",
		"header in which a reverse proxy names the person who has logged in (default: off)")
	s.Flags.Var(single(&s.fixed.APIProxySecretFile, "FILE", "", text()), "api-proxy-secret-file",
		"secret that the proxy must send for --api-user-header to count")
}

// addObsoleteFlags adds the hidden settings that a stored postraft.cf may have. An unknown setting would stop the agent.
func (s *Settings) addObsoleteFlags() {
	s.Flags.Var(single(new(string), "wal|bolt", "", text(oneOf("wal", "bolt"))), "log-store", "")
	s.Flags.MarkHidden("log-store")
}
