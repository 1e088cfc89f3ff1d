package postfix

// These tests run a real Postfix whose postscreen(8) and verify(8) keep their caches in the raft tables "screen" and "verify". The type
// screened is such an instance. Its method visit connects from a client address, and returns what postscreen has logged: NEW if it has
// tested the client, and OLD if it has found the client in its cache.

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// newGateway starts a Postfix that has no raft tables but its two caches. It verifies each recipient at the mailbox server on a port.
func newGateway(t *testing.T, agent *kit.Agent, mailboxPort int) screened {
	p := screened{postfix: newPostfix(t, agent.Path("run"), mailboxPort), port: testkit.FreePorts(t, 1)}
	for _, name := range []string{"virtual_alias_maps", "relay_recipient_maps", "smtpd_sender_restrictions", "relocated_maps"} {
		p.settings[name] = ""
	}
	p.settings["postscreen_cache_map"] = "proxy:raft:screen"
	p.settings["postscreen_access_list"] = ""
	p.settings["postscreen_greet_wait"] = "1s"
	p.settings["address_verify_map"] = "proxy:raft:verify"
	p.settings["address_verify_poll_count"] = "1"
	p.settings["smtpd_recipient_restrictions"] = "reject_unverified_recipient"
	p.settings["proxy_write_maps"] = "$postscreen_cache_map $address_verify_map"
	p.master.Options += " --standby --data-dir " + agent.Path("data")
	p.master.Extra = fmt.Sprintf("127.0.0.1:%d inet n - n - 1 postscreen\nsmtpd pass - - n - - smtpd\n", p.port)
	p.start()
	return p
}

// awaitVerdict offers a recipient until the reply contains a text.
func (p *postfix) awaitVerdict(recipient, want string) {
	p.t.Helper()
	testkit.Eventually(p.t, want+" for "+recipient, func() error {
		reply, err := p.Rcpt("a@sender.test", recipient)
		if !strings.Contains(reply, want) {
			return fmt.Errorf("got %q, %v", reply, err)
		}
		return nil
	})
}

// wantLearning checks that verify(8) accepts a new recipient, and that postscreen(8) remembers a new client.
func (p screened) wantLearning(recipient, client string) {
	p.t.Helper()
	p.awaitVerdict(recipient, "250 2.1.5")
	for _, want := range []string{"NEW", "OLD"} {
		if got, err := p.visit(client); got != want || err != nil {
			p.t.Fatalf("%s has passed as %q, %v; want %s", client, got, err, want)
		}
	}
}

// awaitCommitted waits until the raft table of an agent has a key.
func awaitCommitted(t *testing.T, agent *kit.Agent, table, key string) {
	t.Helper()
	testkit.Eventually(t, key+" on "+agent.Name, func() error {
		if out, code := agent.Command("", "get", "--no-fold", table, key); code != 0 {
			return fmt.Errorf("exit code %d: %s", code, out)
		}
		return nil
	})
}

// TestSharedCaches_Outages ensures that a valid recipient is accepted and a client is remembered with a quorum, without one, and on standby.
func TestSharedCaches_Outages(t *testing.T) {
	t.Parallel()
	kit.NeedPostfix(t)
	nodes := newCluster(t)
	p := newGateway(t, nodes[0], newSink(t).port)
	p.wantLearning("healthy@relay.test", "127.0.5.1")
	awaitCommitted(t, nodes[1], "verify", "healthy@relay.test")

	// Without a quorum, the results wait in the buffer.
	nodes[1].End(syscall.SIGKILL)
	nodes[2].End(syscall.SIGKILL)
	p.wantLearning("alone@relay.test", "127.0.5.2")
	nodes[1].Start()
	awaitCommitted(t, nodes[1], "verify", "alone@relay.test")
	awaitCommitted(t, nodes[1], "screen", "127.0.5.2")

	// The standby starts with empty caches, so the first recipient and client are new again.
	nodes[0].End(syscall.SIGKILL)
	p.wantLearning("healthy@relay.test", "127.0.5.1")
	p.quiet("panic:", "fatal:", "throttling", "terminated due to error")
}

// newStrandedGateway starts an agent and a gateway whose mailbox server is down. It returns when verify(8) has created its table.
func newStrandedGateway(t *testing.T) (*kit.Agent, screened) {
	kit.NeedPostfix(t)
	agent := newAgent(t)
	agent.Start()
	agent.AwaitReady(1)
	closedPort := testkit.FreePorts(t, 1)
	p := newGateway(t, agent, closedPort)
	p.awaitVerdict("box@relay.test", "Connection refused")
	awaitCommitted(t, agent, "verify", "_LAST_CACHE_CLEANUP_COMPLETED_") // verify writes this key when it starts.
	return agent, p
}

// TestSharedCaches_FailedProbe ensures that a failed probe is not committed, and that the manual's commands clear it.
func TestSharedCaches_FailedProbe(t *testing.T) {
	t.Parallel()
	agent, p := newStrandedGateway(t)
	for _, command := range []string{"delete verify box@relay.test", "table import verify /dev/null --force"} {
		p.awaitVerdict("box@relay.test", "Connection refused")
		if out := agent.Must("", "list", "verify"); strings.Contains(out, "box@") {
			t.Errorf("the failed probe is shared: %s", out)
		}
		out, _ := agent.Command("", strings.Fields(command)...) // The deletion exits 1, because no relay has rejected the address.
		if reply, err := p.Rcpt("a@sender.test", "box@relay.test"); !strings.Contains(reply, "in progress") {
			t.Errorf("%s has printed %q, and the address then gets %q, %v; want a new probe", command, out, reply, err)
		}
	}
}

// TestSharedCaches_Limit ensures that a new cache has a limit, and that "check" reports a cache without one.
func TestSharedCaches_Limit(t *testing.T) {
	t.Parallel()
	agent, _ := newStrandedGateway(t)
	const notice = "the cache verify has no size limit"
	if out, _ := agent.Command("", "check"); strings.Contains(out, notice) {
		t.Errorf("check of a new cache: %s", out)
	}
	agent.Must("", "table", "set", "verify", "--max-entries", "off")
	if out, _ := agent.Command("", "check"); !strings.Contains(out, notice) {
		t.Errorf("check of a cache without a limit: %s", out)
	}
}
