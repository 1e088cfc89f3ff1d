package sources

// This file tests the manual's section "Restore a damaged database", by running its shell commands on a relay whose tables come from
// MySQL, PostgreSQL or LDAP. The procedure blocks the relay with the firewall, restores the database, and unblocks the relay.
//
// Invariant: once the relay is blocked and Postfix is reloaded, no mail is rejected. Mail for deleted recipients is deferred, and all other
// mail is delivered.
//
// The commands change the firewall, so each test runs as root in its own network namespace. The database server has two addresses there:
//
//	192.0.2.10   is used by the relay, and gets blocked
//	127.0.0.1    is used by the test to change the data, and stays open

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest/servertest"
)

// databaseHost is the address at which the relay reaches the server.
const databaseHost = "192.0.2.10"

// restoreCommands are the blocks of shell commands in the manual's steps.
type restoreCommands struct {
	block   string // sets up the firewall
	retry   string // makes the agent try the server at once
	unblock string
}

// readRestoreCommands extracts the commands from the manual, so that the test fails if the manual is wrong.
func readRestoreCommands(t *testing.T) restoreCommands {
	page := string(clitest.ReadFile(t, "../../../ops/docs/databases.md"))
	_, section, _ := strings.Cut(page, "\n## Restore a damaged database\n")
	section, _, _ = strings.Cut(section, "\n## ")

	// Only the blocks in the numbered list are indented.
	var blocks []string
	for _, rest := range strings.Split(section, "   ```sh\n")[1:] {
		block, _, _ := strings.Cut(rest, "```")
		blocks = append(blocks, block)
	}
	if len(blocks) != 3 {
		t.Fatalf("the steps have %d blocks of commands, want 3", len(blocks))
	}
	return restoreCommands{block: blocks[0], retry: blocks[1], unblock: blocks[2]}
}

// listenOnAllAddresses makes a stopped server accept clients at any address, on the given port.
func listenOnAllAddresses(s *servertest.Server, port string) {
	replacer := strings.NewReplacer("127.0.0.1", "0.0.0.0", "="+s.Port(), "="+port, ":"+s.Port(), ":"+port)
	for i, arg := range s.Args {
		s.Args[i] = replacer.Replace(arg)
	}
	s.Address = "127.0.0.1:" + port
}

// A restoreSite is one migrated relay and its database server. The relay queries the server for mailboxes, and falls back on a copy in a
// raft table during an outage. The other tables of the relay are raft tables that are synchronized from the server.
type restoreSite struct {
	*outageSite // provides the relay, the database server, and its data, whose type is "hosting"
	commands    restoreCommands
}

// startRestoreSite must run in a network namespace of its own.
func startRestoreSite(t *testing.T, kind, port string) *restoreSite {
	kit.Must(t, exec.Command("ip", "address", "add", databaseHost, "dev", "lo").Run())
	kit.Must(t, os.WriteFile("/proc/sys/net/ipv4/ip_unprivileged_port_start", []byte("0"), 0)) // slapd does not run as root.

	database := startPanelSite(t, kind, fixedRandom()) // It has the schema of a hosting control panel, and two domains.
	s := &restoreSite{
		outageSite: &outageSite{hostingSite: database},
		commands:   readRestoreCommands(t),
	}
	s.unchanged = []string{s.addPlainMailbox(), s.data.addAlias()} // These recipients are never deleted.
	s.server.store(s.data.hosting)
	s.restartOnAllAddresses(port)

	queries := panelQueries(kind)
	queries["boxes"] = copiedPanelQueries(kind)["boxes"]
	for name, query := range queries {
		kit.WriteSettled(t, s.file(name), strings.ReplaceAll(s.server.fileFor(s.account, query), "127.0.0.1", databaseHost))
	}
	s.relay = s.startRelay(defaultAliasDomains)
	s.startCluster(1, []*mailRelay{s.relay})
	s.relay.Adopt("--name", s.table("boxes")+"=mailboxes")
	awaitCurrentCopies(t, s.relay.Agent, 1)
	return s
}

// restartOnAllAddresses restarts the server so that it accepts the relay at databaseHost.
func (s *restoreSite) restartOnAllAddresses(port string) {
	s.server.stop()
	switch server := s.server.(type) {
	case hostingMariaDB:
		listenOnAllAddresses(server.Server, port)
	case hostingPostgreSQL:
		listenOnAllAddresses(server.Server, port)
		server.WriteFile("data/pg_hba.conf", "host all all all scram-sha-256\n")
	case *hostingDirectory:
		listenOnAllAddresses(server.Server, port)
	}
	s.server.Start()
}

// run runs a block of commands on the relay, which is also the server's host. The test runs as root, so it needs no sudo(8).
func (s *restoreSite) run(commands string) (output string, err error) {
	shell := exec.Command("sh", "-ec", `sudo() { "$@"; }`+"\n"+commands)
	shell.Env = append(os.Environ(),
		"PATH="+filepath.Dir(kit.Program(s.t, "postraft"))+":"+os.Getenv("PATH"),
		"POSTRAFT_RUN_DIR="+s.relay.Agent.Path("run"),
	)
	printed, err := shell.CombinedOutput()
	return string(printed), err
}

func (s *restoreSite) mustRun(commands string) {
	s.t.Helper()
	if output, err := s.run(commands); err != nil {
		s.t.Fatalf("%s: %v\n%s", commands, err, output)
	}
}

// awaitOutcome sends mail to a recipient until the outcome is the wanted one. Old Postfix daemons keep running briefly after a reload.
func (s *restoreSite) awaitOutcome(want kit.Outcome, recipient string) {
	s.t.Helper()
	testkit.Eventually(s.t, fmt.Sprint("the mail for ", recipient, " is ", want), func() error {
		deliveries, err := s.relay.Deliver(recipient)
		if err == nil && deliveries[recipient].Outcome != want {
			return fmt.Errorf("it is %s", deliveries[recipient].Outcome)
		}
		return err
	})
}

// deleteByMistake adds a mailbox and a domain, and deletes them again. It returns their addresses, and the data from before the mistake.
func (s *restoreSite) deleteByMistake() (deleted []string, backup hosting) {
	withoutAdditions := s.data.hosting
	mailbox := s.addPlainMailbox()
	inNewDomain := s.addDomain()
	backup = s.data.hosting
	s.synchronize()
	s.relay.awaitDomainNoticed(inNewDomain)

	s.data.hosting = withoutAdditions
	s.synchronize()
	s.awaitOutcome(kit.Rejected, mailbox)
	s.awaitOutcome(kit.Rejected, inNewDomain)
	return []string{mailbox, inNewDomain}, backup
}

// breakRelayLogin makes the server refuse the relay's login, as it does after a restore has removed the account. Open sessions continue.
func (s *restoreSite) breakRelayLogin() {
	s.server.setPassword(databaseAccount{name: s.account.name, password: "lost"})
}

// awaitLoginFailureInStatus waits until the status reports that mail is deferred for a refused login, and checks what else it says.
func (s *restoreSite) awaitLoginFailureInStatus() {
	s.t.Helper()
	var status string
	testkit.Eventually(s.t, "the status reports the refusal", func() error {
		if _, err := s.relay.Deliver(s.unchanged[0]); err != nil {
			return err
		}
		status, _ = s.relay.Agent.Command("", "status")
		if !strings.Contains(status, "refuses Postfix's login") {
			return errors.New(status)
		}
		return nil
	})
	clitest.Has(s.t, status, "(last tried at ", "also if the server is now down, run: postraft source sync ")
	if strings.Contains(status, "; unknown recipients are deferred") {
		s.t.Errorf("the status limits the deferrals to unknown recipients:\n%s", status)
	}
}

// restore takes the manual's steps, and checks the mail after each. deleted has a mailbox and an address in a deleted domain.
func (s *restoreSite) restore(deleted []string, backup hosting) {
	s.t.Helper()
	s.blockRelay()
	s.awaitOutcome(kit.Delivered, s.unchanged[0])
	s.awaitOutcome(kit.Deferred, deleted[1])
	s.wantNoBounce(deleted)

	// A restore begins with an empty database, which may also lack the account.
	s.server.store(hosting{})
	s.breakRelayLogin()
	s.wantNoBounce(deleted)
	s.data.hosting = backup
	s.server.store(backup)
	s.server.setPassword(s.account)

	s.mustRun(s.commands.unblock)
	s.relay.Reload()
	for _, address := range deleted {
		s.awaitOutcome(kit.Delivered, address)
	}
	s.relay.wantOutcome(kit.Delivered, s.unchanged...)
}

// wantNoBounce checks the invariant at the top of this file.
func (s *restoreSite) wantNoBounce(deleted []string) {
	s.t.Helper()
	s.relay.wantOutcome(kit.Delivered, s.unchanged...)
	s.relay.wantOutcome(kit.Deferred, deleted...)
}

// blockRelay sets up the firewall, waits until the agent finds the server unreachable, and reloads Postfix.
func (s *restoreSite) blockRelay() {
	s.t.Helper()
	s.mustRun(s.commands.block)
	if output, err := s.run(s.commands.retry); err == nil || !strings.Contains(output, "connection refused") {
		s.t.Fatalf("the sync has not failed as the manual says: %v\n%s", err, output)
	}
	testkit.Eventually(s.t, "the relay knows of the outage", func() error {
		status, _ := s.relay.Agent.Command("", "status")
		if !strings.Contains(status, "connection refused") || strings.Contains(status, "refuses Postfix's login") {
			return errors.New(status)
		}
		return nil
	})
	s.relay.Reload()
}

// TestManual_RestoreDatabase takes the steps twice: while the relay has open connections, and after the server has refused its login.
func TestManual_RestoreDatabase(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, database := range []struct{ kind, program, port string }{
		{kind: "mysql", program: sqlkit.MariaDBProgram(), port: "3306"},
		{kind: "pgsql", program: sqlkit.PostgreSQLProgram(), port: "5432"},
		{kind: "ldap", program: servertest.SlapdProgram, port: "389"},
	} {
		t.Run(database.kind, func(t *testing.T) {
			t.Parallel()
			kit.NeedPostfix(t)
			servertest.FindProgram(t, database.program) // It skips the test before that has a host of its own.
			if _, err := exec.LookPath("nft"); err != nil {
				t.Skip("needs nft(8)")
			}
			clitest.OnOwnHost(t, func() {
				s := startRestoreSite(t, database.kind, database.port)
				deleted, backup := s.deleteByMistake()
				s.restore(deleted, backup)

				deleted, backup = s.deleteByMistake()
				s.breakRelayLogin()
				s.server.stop() // The restart ends all sessions.
				s.server.Start()
				s.awaitLoginFailureInStatus()
				s.restore(deleted, backup)
			})
		})
	}
}
