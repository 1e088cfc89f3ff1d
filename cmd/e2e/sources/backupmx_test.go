package sources

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// TestSource_BackupMX ensures that relays without access to the primary's database learn new mailboxes, whichever node
// leads, and continue to answer Postfix while the primary is down. Neither the password nor the query leaves the primary.
func TestSource_BackupMX(t *testing.T) {
	t.Parallel()
	server := sqlkit.StartMariaDB(t)
	server.Exec("CREATE TABLE mailbox (address VARCHAR(99))",
		"INSERT INTO mailbox SELECT CONCAT('user', seq, '@example.com') FROM "+mariaDBSequence(10000))
	file := server.WriteFile("mysql.cf", "hosts = "+server.Address+"\nuser = mail\npassword = "+clitest.ServerPassword+"\ndbname = mail\n"+
		"dump_query = SELECT address, 'OK' FROM mailbox\n")

	relays := clitest.NewRelays(t, 3, "secret")
	primary, backup, third := relays[0], relays[1], relays[2]
	socket := filepath.Join(kit.ShortDir(t), "postfix")
	primary.Args = append(primary.Args, "--source", "mailboxes=mysql:"+file)
	backup.Args = append(backup.Args, "--proxymap-socket", socket, "--approve-all-raft", "--mail-version", "3.7.11")
	for _, relay := range relays {
		relay.Start()
	}
	for _, relay := range relays {
		relay.WaitFor(relay.Name+" is ready", func(s map[string]any) bool { return s["ready"] == true && s["leader"] != "" })
	}
	postfix := clitest.DialProxymap(t, socket)
	accepts := func(address string) {
		t.Helper()
		testkit.Eventually(t, "the backup MX knows "+address, func() error {
			if got := postfix.Lookup("raft:mailboxes", address); got != "status=0 value=OK" {
				return errors.New(got)
			}
			return nil
		})
	}
	created := 0
	create := func() {
		t.Helper()
		created++
		address := fmt.Sprintf("new%d@example.com", created)
		server.Exec("INSERT INTO mailbox VALUES ('" + address + "')")
		accepts(address)
	}
	accepts("user10000@example.com")

	for _, leader := range testkit.Size([]*clitest.Node{backup}, []*clitest.Node{backup, third, primary, backup}) {
		leader.WaitFor(leader.Name+" leads", func(s map[string]any) bool {
			if s["leader"] != leader.Name {
				leader.Run("transfer-leader", leader.Name)
			}
			return s["leader"] == leader.Name
		})
		create()
	}
	clitest.Has(t, third.OK("source", "sync", "mailboxes"), fmt.Sprint(10000+created, " unchanged"))
	var states []api.SourceState
	third.Document(&states, "source", "list")
	if len(states) != 1 || states[0].Reader != primary.Name || states[0].Entries != 10000+created {
		t.Errorf("the sources are %+v", states)
	}

	primary.Kill()
	for _, relay := range []*clitest.Node{backup, third} {
		relay.WaitFor(relay.Name+" warns", func(s map[string]any) bool {
			return strings.Contains(fmt.Sprint(s["warnings"]), "n1, which reads it, does not answer")
		})
		relay.Fails(cli.ExitUsage, []string{"mailboxes is synchronized from mysql:"}, "delete", "mailboxes", "user1@example.com")
	}
	if got := postfix.Lookup("raft:mailboxes", "new1@example.com"); got != "status=0 value=OK" {
		t.Errorf("while the primary is down: %s", got)
	}
	primary.Start()
	create()

	board, err := os.ReadFile(filepath.Join(filepath.Dir(backup.RunDir), "data", "board.json"))
	text := string(board)
	if err != nil || !strings.Contains(text, "mailboxes") || strings.Contains(text, "se'cret") || strings.Contains(text, "SELECT") {
		t.Errorf("the backup MX has stored %s, %v", board, err)
	}
}
