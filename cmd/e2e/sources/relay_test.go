package sources

// This file has a Postfix instance that says what has become of each message.

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/textproto"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// hostingMainCF makes each route recognizable in the log: discard(8) reports the next hop.
const hostingMainCF = `myhostname = mx.test
mydestination =
mynetworks = 192.0.2.1
alias_maps =
local_recipient_maps =
virtual_alias_domains =
inet_protocols = ipv4
recipient_delimiter = +
in_flow_delay = 0
enable_long_queue_ids = yes
smtpd_peername_lookup = no
smtpd_error_sleep_time = 0
smtpd_soft_error_limit = 100000
smtpd_hard_error_limit = 100000
smtpd_junk_command_limit = 100000
smtpd_client_event_limit_exceptions = static:all
smtpd_relay_restrictions = reject_unauth_destination
relay_transport = discard:inside
virtual_transport = discard:inside
default_transport = discard:outside
`

// hostingMasterCF starts a new smtpd(8) for each session, because that daemon remembers the class of each address. With one proxymap(8),
// Postfix has one connection for each table.
func hostingMasterCF(smtpAddress string) string {
	return masterCFWith(
		smtpAddress+" inet n - n - - smtpd -o max_use=1",
		"discard unix - - n - - discard",
		"error unix - - n - - error",
		"retry unix - - n - - error",
		"proxymap unix - - n - 1 proxymap",
		"postlog unix-dgram y - n - 1 postlogd",
	)
}

// A mailRelay is a Postfix instance with an SMTP service.
type mailRelay struct {
	t       *testing.T
	postfix *kit.Postfix
	smtp    string
	agent   *kit.Agent // nil for plain Postfix
	server  *server    // nil unless the relay has a database of its own
	sql     *sqlServer // the same server, unless it is LDAP

	layout    siteLayout // see newDatabaseSite
	otherSMTP string
	sink      kit.Sink
}

// newMailRelay returns a relay without main.cf and master.cf.
func newMailRelay(t *testing.T) *mailRelay {
	return &mailRelay{t: t, postfix: kit.NewPostfix(t), smtp: testkit.FreePort(t)}
}

func (r *mailRelay) useSQL(database *sqlServer) {
	r.sql = database
	r.server = database.server
}

// file returns the path of a file in Postfix's configuration directory.
func (r *mailRelay) file(name string) string {
	return filepath.Join(r.postfix.Config(), name)
}

// startHostingRelay starts a plain Postfix with some more lines in main.cf.
func startHostingRelay(t *testing.T, settings string) *mailRelay {
	r := newMailRelay(t)
	r.postfix.Write("main.cf", r.postfix.BaseSettings()+hostingMainCF+settings)
	r.postfix.Write("master.cf", hostingMasterCF(r.smtp))
	r.postfix.ReplacePostlogd()
	r.postfix.Start()
	return r
}

// startAgentsFor starts a cluster, whose first agents run beside the relays. All agents get the arguments.
func startAgentsFor(t *testing.T, size int, relays []*mailRelay, args ...string) []*kit.Agent {
	agents := kit.NewCluster(t, kit.ClusterConfig{Size: size, Program: kit.Program(t, "postraft")})
	startAgents(t, agents, relays, args...)
	return agents
}

// startAgents is startAgentsFor with the agents of a new cluster.
func startAgents(t *testing.T, agents []*kit.Agent, relays []*mailRelay, args ...string) {
	for i, agent := range agents {
		kit.WriteSettled(t, agent.Path("postraft.cf"), "")
		agent.Args = append(agent.Args, "--config", agent.Path("postraft.cf"))
		agent.Args = append(agent.Args, args...)
		if i < len(relays) {
			relays[i].agent = agent
			agent.Args = append(agent.Args, "--postfix-config", relays[i].postfix.Config())
		}
		agent.Env = append(agent.Env, "MAIL_CONFIG=/nonexistent") // Otherwise each agent also reads the default instance.
		agent.Start()
	}
	for _, agent := range agents {
		agent.AwaitReady(len(agents))
	}
}

// startAgentAs gives the relay an agent that runs as a user, and forms a cluster alone.
func (r *mailRelay) startAgentAs(user string, args ...string) {
	agents := kit.NewCluster(r.t, kit.ClusterConfig{Size: 1, Program: kit.Program(r.t, "postraft")})
	agents[0].RunAs(user)
	startAgents(r.t, agents, []*mailRelay{r}, args...)
}

// restartAgent stops an agent of a cluster, does some work, and starts the agent again.
func restartAgent(agent *kit.Agent, voters int, meanwhile func()) {
	agent.End(syscall.SIGTERM)
	meanwhile()
	agent.Start()
	agent.AwaitReady(voters)
}

// awaitFrontEnd waits until a restarted agent serves Postfix. The front end stays on standby for a moment after the agent is ready.
func (r *mailRelay) awaitFrontEnd() {
	r.t.Helper()
	testkit.Eventually(r.t, "the agent serves Postfix", func() error { return r.agent.Said("front end connected") })
}

// awaitCurrentCopies waits until an agent has a number of fallback copies, and has caught up. It returns the status after that.
func awaitCurrentCopies(t *testing.T, agent *kit.Agent, count int) api.Status {
	t.Helper()
	agent.AwaitStatus("it has all its copies", func(status api.Status) error {
		if len(status.Fallbacks) != count {
			return fmt.Errorf("the copies are %+v", status.Fallbacks)
		}
		return nil
	})
	kit.AwaitCaughtUp(t, agent)
	status, err := agent.Status()
	kit.Must(t, err)
	return status
}

// syncOnce runs "source sync", and returns its output. It repeats the command after a temporary failure, such as an election.
func syncOnce(t *testing.T, agent *kit.Agent, table string, flags ...string) (output string) {
	t.Helper()
	testkit.Within(t, testkit.LongPatience, "a sync succeeds", func() error {
		var code int
		output, code = agent.Command("", append([]string{"source", "sync", table}, flags...)...)
		if code == cli.ExitTempFail {
			return errors.New(output)
		}
		if code != cli.ExitOK {
			t.Fatalf("source sync %s: exit code %d\n%s", table, code, output)
		}
		return nil
	})
	return output
}

// syncCompletely repeats "source sync" until that changes no table. The lookups of a round have a time limit, so a busy machine needs
// several rounds for them.
func syncCompletely(t *testing.T, agent *kit.Agent, table string, flags ...string) {
	t.Helper()
	// The command gives its own table a new version even if no entry changes.
	otherVersions := func() map[string]uint64 {
		status, err := agent.Status()
		kit.Must(t, err)
		versions := map[string]uint64{}
		for _, other := range status.Tables {
			versions[other.Name] = other.Version
		}
		delete(versions, table)
		return versions
	}
	testkit.Within(t, testkit.LongPatience, "a sync changes nothing", func() error {
		before := otherVersions()
		if output := syncOnce(t, agent, table, flags...); !strings.Contains(output, ": 0 added, 0 changed, 0 removed") {
			return errors.New(output)
		}
		if after := otherVersions(); !maps.Equal(after, before) {
			return fmt.Errorf("the versions were %v, and are %v", before, after)
		}
		return nil
	})
}

// syncOnAllReaders brings all tables of a cluster's only database up to date. The sync of one table includes only the others of its reader.
// After a failover, the tables can have several readers until their next scheduled syncs.
func syncOnAllReaders(t *testing.T, agent *kit.Agent, flags ...string) {
	t.Helper()
	testkit.Within(t, testkit.LongPatience, "the tables keep their readers during the syncs", func() error {
		before := awaitReaders(t, agent)
		isSynchronized := map[string]bool{} // by reader
		for _, table := range slices.Sorted(maps.Keys(before)) {
			if reader := before[table]; !isSynchronized[reader] {
				syncCompletely(t, agent, table, flags...)
				isSynchronized[reader] = true
			}
		}
		if after := awaitReaders(t, agent); !maps.Equal(after, before) {
			return fmt.Errorf("the readers were %v, and are %v", before, after)
		}
		return nil
	})
}

// awaitReaders waits until each source and copy has a reader, and returns their names by raft table.
func awaitReaders(t *testing.T, agent *kit.Agent) map[string]string {
	t.Helper()
	readers := map[string]string{}
	testkit.Eventually(t, "each source and copy has a reader", func() error {
		states, err := agent.Admin(testkit.Patience).SourceStates(t.Context())
		if err != nil {
			return err
		}
		lacksReader := func(state api.SourceState) bool { return state.Reader == "" }
		if len(states) == 0 || slices.ContainsFunc(states, lacksReader) {
			return fmt.Errorf("their states are %+v", states)
		}
		for _, state := range states {
			readers[state.Table] = state.Reader
		}
		return nil
	})
	return readers
}

// awaitEntry waits until an agent finds a key in a table.
func awaitEntry(t *testing.T, agent *kit.Agent, table, key string) {
	t.Helper()
	testkit.Eventually(t, agent.Name+" has "+key, func() error {
		values, err := agent.Admin(testkit.Patience).Lookup(t.Context(), table, [][]byte{[]byte(key)})
		if err == nil && !values[0].Found {
			return fmt.Errorf("table %s lacks it", table)
		}
		return err
	})
}

func (r *mailRelay) adopt(args ...string) string {
	r.t.Helper()
	return r.agent.Must("", append([]string{"adopt", "--apply", "--yes", "--config-dir", r.postfix.Config()}, args...)...)
}

// restartPostfix makes Postfix try its servers again. Otherwise it avoids an SQL host for a minute after a failure.
func (r *mailRelay) restartPostfix() {
	r.postfix.Kill()
	kit.Must(r.t, r.postfix.TryStart())
}

// An outcome is one of the three things that a relay can do with a message.
type outcome string

const (
	delivered outcome = "delivered"
	deferred  outcome = "deferred" // by a reply, or in the queue
	rejected  outcome = "rejected" // by a reply, or by a bounce; also as mail for a foreign domain
)

// A fate is what has become of a message.
type fate struct {
	outcome outcome
	route   string // the final recipients and their next hops, if the message was delivered
}

// deliver sends one message to each recipient, and returns their fates by recipient. Any goroutine may call it.
func (r *mailRelay) deliver(recipients ...string) (map[string]fate, error) {
	session, err := r.dial()
	if err != nil {
		return nil, err
	}
	defer session.Close()

	fates := map[string]fate{}
	queueIDs := map[string]string{}
	for _, recipient := range recipients {
		reply, err := session.send("MAIL FROM:<stranger@far.test>", "RCPT TO:<"+recipient+">", "DATA", "Subject: test\r\n\r\n.")
		if err != nil {
			return nil, fmt.Errorf("send to %s: %w", recipient, err)
		}
		// These temporary replies come from the defer lookup, and from the defer_unauth_destination of a recorded site. Either way, all
		// lookups have worked, and have found no such domain.
		isForeignDomain := strings.Contains(reply, "may not know the domain yet") || strings.Contains(reply, "Relay access denied")
		switch {
		case reply[0] == '2':
			_, queueIDs[recipient], _ = strings.Cut(reply, "queued as ")
		case reply[0] == '4' && !isForeignDomain:
			fates[recipient] = fate{outcome: deferred}
		default:
			fates[recipient] = fate{outcome: rejected}
		}
	}
	for recipient, queueID := range queueIDs {
		fates[recipient], err = r.awaitFate(queueID)
		if err != nil {
			return nil, fmt.Errorf("deliver to %s: %w", recipient, err)
		}
	}
	return fates, nil
}

// wantOutcome ensures that a message for each recipient has an outcome.
func (r *mailRelay) wantOutcome(want outcome, recipients ...string) {
	r.t.Helper()
	fates, err := r.deliver(recipients...)
	kit.Must(r.t, err)
	for recipient, got := range fates {
		if got.outcome != want {
			r.t.Errorf("the message for %s is %s, but should be %s", recipient, got.outcome, want)
		}
	}
}

// awaitFate waits until the log shows that a message has left the queue, or has to stay there.
func (r *mailRelay) awaitFate(queueID string) (fate, error) {
	delivery := regexp.MustCompile(queueID + `: to=<([^>]*)>,.* status=(\w+) \((.*)\)`)
	deadline := time.After(testkit.Patience)
	for {
		log := r.postfix.Log()
		var routes []string
		for _, match := range delivery.FindAllStringSubmatch(log, -1) {
			switch match[2] {
			case "deferred":
				return fate{outcome: deferred}, nil
			case "bounced":
				return fate{outcome: rejected}, nil
			}
			routes = append(routes, match[1]+" "+match[3])
		}
		if strings.Contains(log, queueID+": removed") {
			slices.Sort(routes)
			return fate{outcome: delivered, route: strings.Join(routes, ", ")}, nil
		}
		select {
		case <-deadline:
			return fate{}, fmt.Errorf("the log has no result for message %s", queueID)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// A mailSession is an SMTP session for many messages.
type mailSession struct {
	*textproto.Conn
	socket net.Conn
}

func (r *mailRelay) dial() (*mailSession, error) {
	socket, err := net.Dial("tcp", r.smtp)
	if err != nil {
		return nil, err
	}
	session := &mailSession{Conn: textproto.NewConn(socket), socket: socket}
	if _, err := session.readReply(); err != nil {
		session.Close()
		return nil, fmt.Errorf("read the greeting: %w", err)
	}
	return session, nil
}

// send begins a new transaction, and sends commands until one is refused. It returns the last reply.
func (s *mailSession) send(commands ...string) (reply string, err error) {
	for _, command := range append([]string{"RSET"}, commands...) {
		if err := s.PrintfLine("%s", command); err != nil {
			return "", err
		}
		reply, err = s.readReply()
		if err != nil || reply[0] >= '4' {
			break
		}
	}
	return reply, err
}

func (s *mailSession) readReply() (string, error) {
	s.socket.SetDeadline(time.Now().Add(testkit.Patience))
	code, text, err := s.ReadResponse(0)
	return fmt.Sprint(code, " ", text), err
}
