package postfix

// These tests share the cache of a real verify(8) as the manual says, between gateways that each have their own route to the mailboxes.

import (
	"fmt"
	"net"
	"net/textproto"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// A verifyingRelay accepts a recipient only after a probe of its mailbox server.
type verifyingRelay struct {
	*relay
	isBlocked atomic.Bool // makes the mailbox server reject all recipients of this relay
}

// startVerifyingRelay starts an agent, and beside it a plain Postfix with a local cache.
func startVerifyingRelay(t *testing.T, agent *kit.Agent) *verifyingRelay {
	r := &verifyingRelay{}
	mailboxes, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err)
	kit.Serve(t, mailboxes, func(conn *textproto.Conn) { kit.ServeMail(conn, r.answerProbe) })

	settings := map[string]string{
		"relay_transport":                  fmt.Sprintf("smtp:[127.0.0.1]:%d", mailboxes.Addr().(*net.TCPAddr).Port),
		"smtpd_recipient_restrictions":     "reject_unverified_recipient",
		"unverified_recipient_reject_code": "550",
		"address_verify_poll_count":        "1",
	}
	r.relay = newRelayBeside(t, agent, settings, nil)
	r.start()
	return r
}

func (r *verifyingRelay) answerProbe(command string, _ []string, _ []byte) string {
	if strings.HasPrefix(command, "RCPT") && r.isBlocked.Load() {
		return "550 5.7.1 blocked"
	}
	return "250 ok"
}

// cacheRejection leaves a rejection in the cache, for an address that the mailbox server accepts from then on.
func (r *verifyingRelay) cacheRejection(address string) {
	r.t.Helper()
	r.isBlocked.Store(true)
	r.awaitVerdict(address, "550 5.1.1")
	r.isBlocked.Store(false)
}

// TestVerifyCache_Adopted ensures that "adopt --apply --caches" shares valid addresses but no rejections, and that each way to delete an
// address reaches the relay that has rejected it.
func TestVerifyCache_Adopted(t *testing.T) {
	t.Parallel()
	kit.NeedPostfix(t)
	agents := kit.NewCluster(t, kit.ClusterConfig{Size: 3, Program: kit.Program(t, "postraft")})
	for _, agent := range agents {
		agent.RunAs("nobody")
		// A relay forgets its rejections after it was stale, which the default timeout allows on a busy machine.
		agent.Args = append(agent.Args, "--heartbeat-timeout", "2s")
	}
	first, second, witness := startVerifyingRelay(t, agents[0]), startVerifyingRelay(t, agents[1]), agents[2]
	witness.Start()
	for _, agent := range agents {
		agent.AwaitReady(len(agents))
	}

	first.apply("", "--caches --yes", 0)
	wantAll(t, first.files(), "address_verify_map = proxy:raft:verify_cache")
	testkit.Eventually(t, "the advice to share the cache", func() error {
		if out, _ := second.Agent.Command("", "adopt", "--config-dir", second.Config()); !strings.Contains(out, "other relays share") {
			return fmt.Errorf("adopt prints: %s", out)
		}
		return nil
	})
	second.apply("", "--caches --yes", 0)

	// The second relay sends its own probe, whose result then corrects the first.
	first.cacheRejection("ann@relay.test")
	second.awaitVerdict("ann@relay.test", "250 2.1.5")
	first.awaitVerdict("ann@relay.test", "250 2.1.5")

	first.cacheRejection("Bob@relay.test")
	witness.Must("", "delete", "verify_cache", "bob@relay.test")
	first.awaitVerdict("Bob@relay.test", "250 2.1.5")

	// A busy machine may exceed the default deadline of a cache.
	second.Agent.Must("", "table", "set", "verify_cache", "--write-deadline", "5s")
	first.cacheRejection("eve@relay.test")
	if out, code := second.Command("postmap", "-d", "eve@relay.test", "proxy:raft:verify_cache"); code != 0 {
		t.Errorf("postmap -d: exit code %d: %s", code, out)
	}
	first.awaitVerdict("eve@relay.test", "250 2.1.5")

	witness.End(syscall.SIGTERM)
	out, code := first.Agent.Command("", "delete", "verify_cache", "nobody@relay.test")
	if code != 1 || !strings.Contains(out, witness.Name+" did not answer") {
		t.Errorf("the deletion of an unknown address: exit code %d: %s", code, out)
	}
}
