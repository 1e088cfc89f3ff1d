package postfix

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestOwnSocket_AgentRestart ensures that a chrooted smtpd(8) which has started while the agent was down can reconnect later. In
// containers, Postfix uses the agent's socket without a front end.
//
// If the socket is missing when smtpd(8) starts, that process keeps an absolute path, which does not exist in its chroot. So the agent
// must leave the socket in place when it stops.
func TestOwnSocket_AgentRestart(t *testing.T) {
	testkit.Long(t) // Postfix waits ten seconds after a failed connection.
	t.Parallel()
	agent := newAgent(t, "--approve-all-raft")
	p := newPostfix(t, agent.Dir, testkit.FreePorts(t, 1))

	// The socket is in the queue directory "q", which is the chroot. Postfix resolves the name of a service relative to "q/private".
	const serviceName = "../postraft/proxymap"
	p.Mkdir("q/postraft", "postfix", 0o755)
	agent.Args = append(agent.Args, "--proxymap-socket", p.Path("q/postraft/proxymap"))
	agent.Start()
	agent.AwaitReady(1)
	const stdin = "ann@relay.test OK\n"
	agent.Must(stdin, "table", "import", "recipients", "-")

	// With a process limit of 1, the same smtpd(8) serves both sessions.
	const (
		chroot       = "y"
		processLimit = 1
	)
	address := fmt.Sprint("127.0.0.1:", testkit.FreePorts(t, 1))
	p.master.Stock = true // master.cf has no front end.
	p.master.Extra = fmt.Sprintf("%s inet n - %s - %d smtpd -o proxymap_service_name=%s", address, chroot, processLimit, serviceName)

	// newPostfix has set relay_recipient_maps to the table "recipients". The agent lacks the tables of these other parameters.
	for _, name := range []string{"local_recipient_maps", "virtual_alias_maps", "smtpd_sender_restrictions", "relocated_maps"} {
		p.settings[name] = ""
	}
	p.start()

	// The first session starts smtpd(8) while the agent is down.
	agent.End(syscall.SIGTERM)
	var firstSession sync.WaitGroup
	defer firstSession.Wait()
	firstSession.Go(func() { wantRecipientAccepted(t, address) })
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
	wantRecipientAccepted(t, address)
}

// wantRecipientAccepted runs one SMTP session. It never ends the test, so any goroutine may call it.
func wantRecipientAccepted(t *testing.T, address string) {
	replies, err := kit.Dialog(address, "HELO client.test", "MAIL FROM:<>", "RCPT TO:<ann@relay.test>")
	if err != nil || !strings.HasPrefix(replies[2], "250") {
		t.Errorf("got %q, %v", replies, err)
	}
}
