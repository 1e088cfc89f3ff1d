package postfix

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/testkit"
)

// TestOwnSocket_AgentRestart ensures that a chrooted smtpd(8) which has started while the agent was down can reconnect later. In
// containers, Postfix uses the agent's socket without a front end.
func TestOwnSocket_AgentRestart(t *testing.T) {
	testkit.Long(t) // Postfix waits ten seconds after a failed connection.
	t.Parallel()
	agent := newAgent(t, "--approve-all-raft")
	p := newPostfix(t, agent.Dir, testkit.FreePorts(t, 1))
	p.Mkdir("q/postraft", "postfix", 0o755)
	agent.Args = append(agent.Args, "--proxymap-socket", p.Path("q/postraft/proxymap"))
	agent.Start()
	agent.AwaitReady(1)
	agent.Must("ann@relay.test OK\n", "table", "import", "recipients", "-")

	// With a process limit of 1, the same smtpd(8) serves both sessions.
	address := fmt.Sprint("127.0.0.1:", testkit.FreePorts(t, 1))
	p.master.Stock = true
	p.master.Extra = address + " inet n - y - 1 smtpd -o proxymap_service_name=../postraft/proxymap"
	for _, name := range []string{"local_recipient_maps", "virtual_alias_maps", "smtpd_sender_restrictions", "relocated_maps"} {
		p.settings[name] = "" // The agent has only the table of relay_recipient_maps.
	}
	p.start()
	wantAccepted := func() {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Error(err)
			return
		}
		replies, err := kit.Dialog(conn, "HELO client.test", "MAIL FROM:<>", "RCPT TO:<ann@relay.test>")
		if err != nil || !strings.HasPrefix(replies[2], "250") {
			t.Errorf("got %q, %v", replies, err)
		}
	}

	agent.End(syscall.SIGTERM)
	var firstSession sync.WaitGroup
	defer firstSession.Wait()
	firstSession.Go(wantAccepted)
	testkit.Eventually(t, "smtpd waits for the agent", func() error {
		if !strings.Contains(p.Log(), "connect #1 to subsystem") {
			return errors.New("it has logged no attempt")
		}
		return nil
	})
	agent.Start()
	firstSession.Wait()

	// This restart makes smtpd(8) reconnect from within its chroot.
	agent.End(syscall.SIGTERM)
	agent.Start()
	agent.AwaitReady(1)
	wantAccepted()
}
