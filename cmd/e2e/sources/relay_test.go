package sources

// This file has the configuration of a relay for hosted domains, and the waits for its agents.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest/servertest"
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

// A mailRelay is a kit.Relay with the database that its tables query.
type mailRelay struct {
	*kit.Relay
	t      *testing.T
	server *servertest.Server // nil unless the relay has a database of its own
	sql    *sqlkit.Database   // the same server, unless it is LDAP

	layout    siteLayout // see newDatabaseSite
	otherSMTP string
	sink      kit.Sink
}

// newMailRelay returns a relay without main.cf and master.cf.
func newMailRelay(t *testing.T) *mailRelay {
	return &mailRelay{Relay: kit.NewRelay(kit.NewPostfix(t)), t: t}
}

func (r *mailRelay) useSQL(database *sqlkit.Database) {
	r.sql = database
	r.server = database.Server
}

// startHostingRelay starts a plain Postfix with some more lines in main.cf.
func startHostingRelay(t *testing.T, settings string) *mailRelay {
	r := newMailRelay(t)
	r.Write("main.cf", r.BaseSettings()+hostingMainCF+settings)
	r.Write("master.cf", hostingMasterCF(r.SMTP))
	r.ReplacePostlogd()
	r.Start()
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
			relays[i].Attach(agent)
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
	testkit.Eventually(r.t, "the agent serves Postfix", func() error { return r.Agent.Said("front end connected") })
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

// wantOutcome ensures that a message for each recipient has an outcome.
func (r *mailRelay) wantOutcome(want kit.Outcome, recipients ...string) {
	r.t.Helper()
	fates, err := r.Deliver(recipients...)
	kit.Must(r.t, err)
	for recipient, got := range fates {
		if got.Outcome != want {
			r.t.Errorf("the message for %s is %s, but should be %s", recipient, got.Outcome, want)
		}
	}
}
