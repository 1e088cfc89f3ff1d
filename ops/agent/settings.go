package agent

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/sourcesync"
	"postraft/ops/internal/apicert"
	"postraft/cluster"
	"postraft/dict"
)

// Settings are the settings of an agent. postraft.cf(5) describes them. Each has a flag.
type Settings struct {
	Flags       *pflag.FlagSet
	Node        cluster.Config // as far as there are settings
	CheckConfig bool

	config       string
	runDir       string
	secretFile   string
	reset        bool
	leaveOnStop  bool
	leaveTimeout time.Duration

	snapshotDir   string
	snapshotEvery time.Duration
	snapshotKeep  int

	proxymapSockets   []string
	proxywriteSockets []string
	watchFiles        []watchedFile
	watchMaxChange    float64 // percent; 0 means no limit
	mirrors           []mirror
	sources           []sourcesync.Table
	sourceIntervals   []sourceInterval
	passthroughRead   string
	passthroughWrite  string
	mailVersion       string

	http string
	api  string // ADDR:PORT; empty means none

	apiCertificate apicert.Certificate

	logFormat string
	syslog    bool

	reloadable

	environ  []string          // from which they were loaded
	origin   map[string]string // where each setting was given, by name of the flag; no element for a default
	warnings []string          // about the configuration
}

// reloadable has the settings that need no restart.
type reloadable struct {
	logLevel      slog.Level
	postfixConfig string
	aliases       []api.Alias
	readMaps      string
	writeMaps     string
	approveRaft   bool
}

var reloadableFlags = []string{"log-level", "postfix-config", "alias", "proxy-read-maps", "proxy-write-maps", "approve-all-raft"}

// A value is the value of a flag. It implements pflag.Value. An invalid text does not change it.
type value[T any] struct {
	text  string
	to    *T     // where the parsed text is stored
	kind  string // shown in the help, such as DURATION
	parse func(text string) (T, error)
	list  bool // a second text is added to the first one
}

func (v *value[T]) Set(text string) error {
	if v.list && v.text != "" {
		text = v.text + ", " + text
	}
	x, err := v.parse(text)
	if err == nil {
		v.text, *v.to = text, x
	}
	return err
}
func (v *value[T]) Type() string   { return v.kind }
func (v *value[T]) String() string { return v.text }

// add adds a flag for a single value. standard is the text of its default. If that is empty, the default is the zero value.
func add[T any](f *pflag.FlagSet, to *T, name, kind, standard string, parse func(string) (T, error), usage string) {
	v := &value[T]{to: to, kind: kind, parse: parse}
	if standard != "" {
		v.Set(standard)
	}
	f.Var(v, name, usage)
}

// addList adds a flag for a list of words. It can be given several times.
func addList[T any](f *pflag.FlagSet, to *[]T, name, kind string, parse func(word string) (T, error), usage string) {
	f.Var(&value[[]T]{to: to, kind: kind, list: true, parse: func(text string) (items []T, err error) {
		for _, word := range dict.Words(text) {
			item, err := parse(word)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", word, err)
			}
			items = append(items, item)
		}
		return items, nil
	}}, name, usage+"; repeatable")
}

// NewSettings returns settings with default values.
func NewSettings() *Settings {
	s := &Settings{origin: map[string]string{}, Flags: pflag.NewFlagSet("agent", pflag.ContinueOnError)}
	host, _ := os.Hostname()
	host, _, _ = strings.Cut(host, ".")
	f, n := s.Flags, &s.Node
	flag := func(to *bool, name, usage string) {
		add(f, to, name, "yes|no", "false", parseBool, usage)
		f.Lookup(name).NoOptDefVal = "yes"
	}
	add(f, &s.config, "config", "FILE", "", text(), "configuration file (default "+defaultConfigFile+" if there)")
	add(f, &n.Name, "name", "NAME", host, text(checkNodeName), "the node's name, unique in the cluster")
	add(f, &n.DataDir, "data-dir", "DIR", defaultDataDir, text(notEmpty), "directory of raft log, votes, snapshots and node id")
	add(f, &s.runDir, "run-dir", "DIR", api.DefaultRunDir, text(notEmpty, CheckSocketDir), "directory of admin.sock, handoff.sock")
	add(f, &n.Bind, "bind", "ADDR:PORT", "0.0.0.0:7950", text(checkAddress), "raft and node-to-node requests: TCP, mutual TLS")
	add(f, &n.Gossip, "gossip", "ADDR:PORT", "0.0.0.0:7951", text(checkAddress), "memberlist, TCP and UDP, encrypted")
	add(f, &n.Advertise, "advertise", "ADDR", "", text(checkHost),
		"address the other nodes use (default the one from which this host reaches the join hosts)")
	addList(f, &n.Join, "join", "HOST[:PORT]", text(), "gossip address of any member, or an SRV name; retried until it works")
	add(f, &n.BootstrapExpect, "bootstrap-expect", "N", "0", number(0),
		"form a new cluster once `N` such nodes see each other; 1 forms it alone")
	flag(&n.Nonvoter, "nonvoter", "a read replica: never votes")
	add(f, &n.Voters, "voters", "N", "5", number(1), "how many voters the cluster keeps")
	add(f, &n.Zone, "zone", "NAME", "", text(checkZone), "where this relay is; the voters are spread over the zones")
	add(f, &n.RemoveAfter, "remove-after", "DURATION", "never", parseRemoveAfter, "a member that is silent for so long is removed")
	flag(&s.leaveOnStop, "leave-on-stop", "leave the cluster at SIGTERM, as a container does whose disk ends with it")
	add(f, &s.leaveTimeout, "leave-timeout", "DURATION", cluster.DefaultLeaveTimeout.String(), duration(time.Second),
		"how long --leave-on-stop keeps trying before the agent exits with an error")
	add(f, &s.secretFile, "secret-file", "FILE", "/etc/postraft/secret", text(notEmpty), "the cluster secret (postraft keygen)")
	add(f, &n.Certificates.Cert, "tls-cert", "FILE", "", text(),
		"the operator's certificate for this node, needed besides the secret; with --tls-key and --tls-ca")
	add(f, &n.Certificates.Key, "tls-key", "FILE", "", text(), "the key of that certificate")
	add(f, &n.Certificates.CA, "tls-ca", "FILE", "", text(), "the CA of all nodes' certificates")
	add(f, &n.HeartbeatTimeout, "heartbeat-timeout", "DURATION", "500ms", duration(50*time.Millisecond),
		"how long a follower waits for its leader; at least three times the longest round trip")
	add(f, &n.MaxStaleness, "max-staleness", "DURATION", "0", duration(0),
		"answer RETRY to lookups after so long without a leader; 0 is never")
	add(f, &n.MaxTableBytes, "max-table-bytes", "SIZE", "", parseSize,
		"refuse what makes the tables grow beyond so much memory (default a quarter of what this host, or the cgroup, has)")
	add(f, &n.DeadAfter, "dead-after", "DURATION", "10m", duration(time.Second),
		"a voter that is silent for so long loses its vote to a stand-by, if there is one")
	add(f, &n.CheckEvery, "check-every", "DURATION", "1m", duration(time.Second),
		"how often the leader compares the digests of all nodes")
	add(f, &s.snapshotDir, "snapshot-dir", "DIR", "", text(),
		"save automatic snapshots there while this node leads (default none)")
	add(f, &s.snapshotEvery, "snapshot-every", "DURATION", "1h", duration(time.Second),
		"how often an automatic snapshot is due, if anything has changed")
	add(f, &s.snapshotKeep, "snapshot-keep", "N", "24", number(1), "how many automatic snapshots to keep")
	flag(&s.reset, "reset", "discard this node's data and take it from the cluster again; on the command line only")
	flag(&s.CheckConfig, "check-config",
		"check the configuration, print what is in effect, and start nothing; on the command line only")
	addList(f, &s.proxymapSockets, "proxymap-socket", "PATH", text(), "serve proxymap there, without master(8)")
	addList(f, &s.proxywriteSockets, "proxywrite-socket", "PATH", text(), "serve proxywrite there, without master(8)")
	add(f, &s.readMaps, "proxy-read-maps", "LIST", "", text(), "tables approved on the proxymap sockets (default Postfix's own)")
	add(f, &s.writeMaps, "proxy-write-maps", "LIST", "", text(),
		"tables approved on the proxywrite sockets (default Postfix's own)")
	flag(&s.approveRaft, "approve-all-raft", "approve every raft table on the sockets")
	addList(f, &s.mirrors, "mirror", "TABLE=TYPE:PATH", parseMirror,
		"keep the local Postfix table TYPE:PATH equal to the raft table TABLE")
	addList(f, &s.aliases, "alias", "TYPE:NAME=TABLE", ParseAlias, "answer for the table TYPE:NAME from the raft table TABLE")
	addList(f, &s.watchFiles, "watch-file", "[TYPE:]TABLE=FILE", parseWatchFile,
		"import FILE into the raft table TABLE, of TYPE where it is new (default hash), and again whenever it changes")
	addList(f, &s.sources, "source", "[TYPE:]TABLE=KIND:WHAT", parseSource,
		"keep the raft table TABLE equal to mysql:FILE, pgsql:FILE, ldap:FILE, postraft:FILE or command:PROGRAM")
	addList(f, &s.sourceIntervals, "source-interval", "[TABLE=]DURATION", parseSourceInterval,
		"how often the leader reads each source, or that of TABLE (default 1m)")
	add(f, &s.passthroughRead, "passthrough-read", "SOCKET", "", text(),
		"the stock proxymap(8), for tables other than raft's on the proxymap sockets")
	add(f, &s.passthroughWrite, "passthrough-write", "SOCKET", "", text(),
		"the stock proxywrite, for tables other than raft's on the proxywrite sockets")
	add(f, &s.postfixConfig, "postfix-config", "DIR", "", text(), "the Postfix instance to ask (default postconf's own)")
	add(f, &s.mailVersion, "mail-version", "V", "", text(checkMailVersion),
		"Postfix version that decides the dialect of the sockets (default the installed one's, else 3.7)")
	add(f, &s.http, "http", "ADDR:PORT", "127.0.0.1:7952", optionalAddress,
		"/metrics, /livez, /readyz and a page for a person; empty is off")
	add(f, &s.api, "api", "ADDR:PORT", "", optionalAddress, "HTTPS for the holders of tokens: the API and its pages (default off)")
	add(f, &s.apiCertificate.Cert, "api-cert", "FILE", "", text(), "the certificate for that (default one made by the agent)")
	add(f, &s.apiCertificate.Key, "api-key", "FILE", "", text(), "the key of that certificate")
	add(f, &s.logLevel, "log-level", "LEVEL", "info", func(v string) (l slog.Level, err error) {
		if err := oneOf("debug", "info", "warn", "error")(v); err != nil {
			return l, err
		}
		return l, l.UnmarshalText([]byte(v))
	}, "debug, info, warn, error")
	add(f, &s.logFormat, "log-format", "text|json", "text", text(oneOf("text", "json")), "how log lines look")
	flag(&s.syslog, "syslog", "log to the mail facility of syslog instead of standard error")

	// Settings of the versions before 1.0.
	add(f, new(string), "log-store", "wal|bolt", "", text(oneOf("wal", "bolt")), "")
	add(f, &s.watchMaxChange, "watch-max-change", "P%", "", client.ParsePercent, "")
	f.MarkHidden("log-store")
	f.MarkHidden("watch-max-change")
	return s
}

// text returns a parse function for add and addList, which accepts a text if all checks do.
func text(checks ...func(string) error) func(string) (string, error) {
	return func(v string) (string, error) {
		for _, check := range checks {
			if err := check(v); err != nil {
				return "", err
			}
		}
		return v, nil
	}
}

// number returns a parse function for numbers that are not below a minimum.
func number(minimum int) func(string) (int, error) {
	return func(v string) (int, error) {
		n, err := strconv.Atoi(v)
		if err != nil || n < minimum {
			return 0, fmt.Errorf("want a number from %d on", minimum)
		}
		return n, nil
	}
}

// duration returns a parse function for durations that are not below a minimum.
func duration(minimum time.Duration) func(string) (time.Duration, error) {
	return func(v string) (time.Duration, error) {
		d, err := time.ParseDuration(v) // "0" needs no unit
		if err != nil || d < minimum {
			return 0, fmt.Errorf("want a duration from %v on, such as 500ms, 10s, 2m", minimum)
		}
		return d, nil
	}
}

func parseBool(v string) (bool, error) {
	switch strings.ToLower(v) {
	case "yes", "true", "on", "1":
		return true, nil
	case "no", "false", "off", "0":
		return false, nil
	}
	return false, errors.New("want yes or no")
}

func notEmpty(v string) error {
	if v == "" {
		return errors.New("it must not be empty")
	}
	return nil
}

func checkNodeName(v string) error {
	if len(v) > 64 || dict.CheckTableName(v) != nil {
		return errors.New("want 1 to 64 of A-Z a-z 0-9 . _ -")
	}
	return nil
}

// maxSocketPath is the maximum length of the path of a socket.
const maxSocketPath = 107

// CheckSocketDir checks that the paths of the sockets in a run directory are not too long.
func CheckSocketDir(v string) error {
	const maxLength = maxSocketPath - len("/"+handoffSocket)
	if len(v) > maxLength {
		return fmt.Errorf("longer than %d bytes: the paths of its sockets would not fit", maxLength)
	}
	return nil
}

func optionalAddress(v string) (string, error) {
	if v == "" {
		return v, nil
	}
	return v, checkAddress(v)
}

func checkAddress(v string) error {
	host, port, err := net.SplitHostPort(v)
	if err != nil {
		return errors.New("want ADDR:PORT")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return errors.New("want a port from 1 to 65535")
	}
	return checkHost(host)
}

func checkHost(v string) error {
	if strings.ContainsAny(v, " \t/,[]") {
		return errors.New("want an address or a host name")
	}
	return nil
}

func oneOf(words ...string) func(string) error {
	return func(v string) error {
		if !slices.Contains(words, v) {
			return fmt.Errorf("want %s", strings.Join(words, ", "))
		}
		return nil
	}
}

func checkMailVersion(v string) error {
	if !regexp.MustCompile(`^[0-9]+\.[0-9]+([.-].*)?$`).MatchString(v) {
		return errors.New("want a version such as 3.7.11")
	}
	return nil
}
