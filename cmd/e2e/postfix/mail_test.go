package postfix

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// The tests in this file are about the whole: a genuine Postfix and a cluster of three agents.

const (
	virtualSource = `# aliases
alias@alias.test	box@relay.test
"quoted key"@alias.test	box@relay.test
@alias.test	catchall@relay.test
`
	recipientsSource = "box@relay.test x\ncatchall@relay.test x\n"
)

// newMailHost returns a cluster with tables in it and a Postfix at its first node.
func newMailHost(t *testing.T, change func(*postfix)) ([]*kit.Agent, *postfix, *sink) {
	t.Helper()
	kit.NeedPostfix(t)
	nodes := newCluster(t)
	nodes[2].Must(virtualSource, "table", "import", "virtual", "-")
	nodes[1].Must(recipientsSource, "table", "import", "recipients", "-")
	nodes[0].Must("spam@sender.test REJECT not you\n", "table", "import", "senders", "-")
	nodes[0].Must("gone@relay.test elsewhere\n", "table", "import", "relocated", "-")
	s := newSink(t)
	p := newPostfix(t, nodes[0].Path("run"), s.port)
	if change != nil {
		change(p)
	}
	p.start()
	return nodes, p, s
}

// TestMail ensures that a genuine Postfix takes, refuses, rewrites and delivers mail by replicated tables.
func TestMail(t *testing.T) {
	t.Parallel()
	nodes, p, s := newMailHost(t, func(p *postfix) {
		// verify(8) keeps its cache in a table of the cluster: it opens, updates and scans it.
		p.settings["address_verify_map"] = "proxy:raft:verify"
		p.settings["proxy_write_maps"] += " $address_verify_map"
		p.settings["smtpd_recipient_restrictions"] = "check_recipient_access inline:{probed@relay.test=reject_unverified_recipient}"
		p.settings["address_verify_cache_cleanup_interval"] = "3s"
	})
	// A cache that verify(8) creates has a write deadline that a busy machine may miss.
	nodes[0].Must("", "table", "create", "verify")
	lookup := func(key, want string, wantStatus int) {
		t.Helper()
		if out, status := p.postmap("-q", key, "raft:virtual"); out != want || status != wantStatus {
			t.Errorf("postmap -q %s: %q, exit status %d; want %q, %d", key, out, status, want, wantStatus)
		}
	}
	lookup("alias@alias.test", "box@relay.test\n", 0)
	lookup("ALIAS@Alias.Test", "box@relay.test\n", 0)
	lookup(`"quoted key"@alias.test`, "box@relay.test\n", 0)
	lookup("nobody@elsewhere.test", "", 1)

	p.wantRcpt("a@sender.test", "box@relay.test", "250")
	p.wantRcpt("a@sender.test", "other@relay.test", "550 5.1.1")
	p.wantRcpt("spam@sender.test", "box@relay.test", "554 5.7.1")
	p.wantRcpt("a@sender.test", "root@local.test", "250") // unix:passwd.byname, by the stock service
	p.wantRcpt("a@sender.test", "no-such-user@local.test", "550 5.1.1")

	for marker, rcpt := range map[string][2]string{
		"by-alias":    {"alias@alias.test", "box@relay.test"},
		"by-catchall": {"anybody@alias.test", "catchall@relay.test"},
	} {
		if reply, err := p.Send(rcpt[0], marker); err != nil || !strings.HasPrefix(reply, "250") {
			t.Fatalf("message to %s: %q, %v", rcpt[0], reply, err)
		}
		testkit.Eventually(t, "delivery to "+rcpt[0], func() error {
			d, err := s.Received(marker)
			if err == nil && fmt.Sprint(d.Recipients) != fmt.Sprint([]string{rcpt[1]}) {
				t.Fatalf("message to %s delivered to %s", rcpt[0], d.Recipients)
			}
			return err
		})
	}

	if out, status := p.postmap("-q", "x", "raft:secret"); !strings.Contains(out, "not configured for table") || status != 1 {
		t.Errorf("unapproved table: %q, exit status %d", out, status)
	}
	p.AwaitLog("postfix/postraft_proxymap[", approveSecret)

	// Deleting by postmap is seen by every node.
	if out, status := p.postmap("-d", "alias@alias.test", "raft:virtual"); status != 0 {
		t.Errorf("postmap -d: %q, exit status %d", out, status)
	}
	lookup("alias@alias.test", "", 1)
	if out, status := p.postmap("-d", "alias@alias.test", "raft:virtual"); status != 1 {
		t.Errorf("postmap -d of a missing key: %q, exit status %d", out, status)
	}
	testkit.Eventually(t, "delete on another node", func() error {
		if out, status := nodes[1].Command("", "get", "virtual", "alias@alias.test"); status != 1 {
			return fmt.Errorf("get: %q, exit status %d", out, status)
		}
		return nil
	})

	// The probe of an address ends up in verify's cache, which verify scans to clean it.
	nodes[0].Must("", "put", "recipients", "probed@relay.test", "x")
	testkit.Eventually(t, "verified recipient", func() error {
		reply, err := p.Rcpt("a@sender.test", "probed@relay.test")
		if err == nil && !strings.HasPrefix(reply, "250") {
			err = fmt.Errorf("reply %q", reply)
		}
		return err
	})
	for _, key := range []string{"probed@relay.test", "_LAST_CACHE_CLEANUP_COMPLETED_"} {
		testkit.Eventually(t, "cache entry "+key+" on another node", func() error {
			if out, status := nodes[2].Command("", "get", "--no-fold", "verify", key); status != 0 {
				return fmt.Errorf("get: %s", out)
			}
			return nil
		})
	}
	p.quiet("panic:", "throttling", "cache cleanup scan terminated due to error")
}

// TestMail_UpdatesAndScans ensures through a client of our own that a write on any node is seen by the very
// next lookup there and soon on the others, and that a scan continues across a reconnection, deletes and
// inserts. postmap of this Postfix cannot do either over proxy.
func TestMail_UpdatesAndScans(t *testing.T) {
	t.Parallel()
	nodes, p, _ := newMailHost(t, nil)
	type place struct{ write, read *kit.Proxymap }
	places := []place{{p.Proxymap("proxywrite"), p.Proxymap("proxymap")}}
	for _, n := range nodes[1:] {
		places = append(places, place{kit.NewProxymap(n.Socket("proxywrite")), kit.NewProxymap(n.Socket("proxymap"))})
	}
	for i, at := range places {
		defer at.write.Close()
		defer at.read.Close()
		for k := range 20 {
			key, value := fmt.Sprintf("k%d-%d", i, k), fmt.Sprint(k)
			if status, err := at.write.Update("raft:virtual", key, value); status != kit.StatusOK || err != nil {
				t.Fatalf("update at place %d: %s, %v", i, status, err)
			}
			if status, got, err := at.read.Lookup("raft:virtual", key); status != kit.StatusOK || got != value || err != nil {
				t.Fatalf("lookup after the update at place %d: %s %q, %v", i, status, got, err)
			}
			other := places[(i+1)%len(places)]
			testkit.Eventually(t, "update on another node", func() error {
				if status, got, err := other.read.Lookup("raft:virtual", key); status != kit.StatusOK || got != value || err != nil {
					return fmt.Errorf("%s %q, %v", status, got, err)
				}
				return nil
			})
		}
	}
	w := places[0].write
	if status, err := w.Delete("raft:virtual", "k0-0"); status != kit.StatusOK || err != nil {
		t.Errorf("delete: %s, %v", status, err)
	}
	if status, err := w.Delete("raft:virtual", "k0-0"); status != kit.StatusNoKey || err != nil {
		t.Errorf("delete again: %s, %v", status, err)
	}
	if status, err := places[0].read.Update("raft:virtual", "x", "y"); status != kit.StatusDeny || err != nil {
		t.Errorf("update on proxymap: %s, %v", status, err)
	}
	// An approved table that is not there is made by opening it for writing.
	// The agent answers the open before it has created the table.
	testkit.Eventually(t, "the table is created", func() error {
		if reply, err := w.Open("raft:made"); err != nil || reply[0] != kit.StatusOK {
			t.Fatalf("open: %q, %v", reply, err)
		}
		if out, status := nodes[0].Command("", "table", "info", "made"); status != 0 {
			return fmt.Errorf("table info: %s", out)
		}
		return nil
	})
	if status, err := w.Update("raft:made", "a", "1"); status != kit.StatusOK || err != nil {
		t.Errorf("update of a new table: %s, %v", status, err)
	}

	seen := map[string]int{}
	last := ""
	for i := 0; ; i++ {
		status, key, _, err := w.Sequence("raft:virtual", i)
		if err != nil {
			t.Fatal(err)
		}
		if status == kit.StatusNoKey {
			break
		}
		if status != kit.StatusOK || key <= last && i > 0 {
			t.Fatalf("scan: status %s, key %q after %q", status, key, last)
		}
		last = key
		seen[key]++
		switch i % 5 {
		case 1: // as the cache cleaner does: the current entry
			if status, err := w.Delete("raft:virtual", key); status != kit.StatusOK || err != nil {
				t.Fatalf("delete in a scan: %s, %v", status, err)
			}
		case 2:
			w.Close()
		case 3:
			if status, err := places[1].write.Update("raft:virtual", "a-before-all", "x"); status != kit.StatusOK || err != nil {
				t.Fatalf("update in a scan: %s, %v", status, err)
			}
		}
	}
	for i := range places {
		for k := range 20 {
			if key := fmt.Sprintf("k%d-%d", i, k); seen[key] != 1 && key != "k0-0" {
				t.Errorf("scan returned %s %d times", key, seen[key])
			}
		}
	}
}

// TestMail_PostmapWrites ensures that postmap creates and fills a raft table through proxy:, as it can since Postfix 3.8, and that it lists
// the table since 3.11.
func TestMail_PostmapWrites(t *testing.T) {
	t.Parallel()
	kit.NeedPostfix(t)
	if kit.PostfixIsBefore(t, 3, 8) {
		return
	}
	nodes, p, _ := newMailHost(t, func(p *postfix) {
		p.settings["proxy_read_maps"] = "$virtual_alias_maps $relay_recipient_maps proxy:raft:made"
	})
	postmap := func(stdin string, args ...string) string {
		t.Helper()
		args = append([]string{"-c", p.Config()}, args...)
		var out string
		// On a busy machine a write can miss its deadline, and postmap does not try again.
		testkit.Eventually(t, "postmap succeeds", func() error {
			var status int
			out, status = kit.Command(t, stdin, kit.PostfixCommand("postmap"), append(args, "proxy:raft:made")...)
			if status != 0 {
				return fmt.Errorf("postmap %s: exit status %d: %s", args, status, out)
			}
			return nil
		})
		return out
	}
	postmap("B two\na one\nStra\u00dfe three\n", "-i", "-o")
	postmap("b TWO\n", "-i", "-o", "-r")
	if !kit.PostfixIsBefore(t, 3, 11) {
		if got, want := postmap("", "-s"), "a\tone\nb\tTWO\nstrasse\tthree\n"; got != want {
			t.Errorf("postmap -s: %q, want %q", got, want)
		}
	}
	if got := postmap("", "-q", "STRASSE"); got != "three\n" {
		t.Errorf("postmap -q: %q", got)
	}
	if out := nodes[0].Must("", "list", "made"); out != "a\tone\nb\tTWO\nstrasse\tthree\n" {
		t.Errorf("list: %q", out)
	}
	p.quiet("panic:", "throttling")
}

// TestMail_AgentStopped ensures that clients whose agent ends or dies get RETRY, and an answer again after it
// is back, and never "not found"; and that new clients of one that is stopped by a signal are told the same.
func TestMail_AgentStopped(t *testing.T) {
	t.Parallel()
	nodes, p, _ := newMailHost(t, nil)
	agent := nodes[0]
	c := p.Proxymap("proxymap")
	defer c.Close()
	works := func() error {
		status, value, err := c.Lookup("raft:virtual", "alias@alias.test")
		if status == kit.StatusNoKey {
			t.Fatal("lookup says: not found")
		}
		if status != kit.StatusOK || value != "box@relay.test" || err != nil {
			return fmt.Errorf("lookup: status %s, %v", status, err)
		}
		return nil
	}
	if err := works(); err != nil {
		t.Fatal(err)
	}
	for _, how := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		agent.End(how)
		status, _, err := c.Lookup("raft:virtual", "alias@alias.test")
		if status != kit.StatusRetry || err != nil {
			t.Errorf("%v: lookup has status %s, %v; want RETRY", how, status, err)
		}
		p.wantRcpt(fmt.Sprintf("s%d@sender.test", how), "box@relay.test", "451 4.3.0")
		agent.Start()
		testkit.Eventually(t, "recovery", works)
	}
	kit.Suspend(t, agent.Cmd.Process.Pid)
	fresh := p.Proxymap("proxymap")
	defer fresh.Close()
	fresh.Timeout = time.Minute
	if status, _, err := fresh.Lookup("raft:virtual", "alias@alias.test"); status != kit.StatusRetry || err != nil {
		t.Errorf("a stopped agent: lookup has status %s, %v; want RETRY", status, err)
	}
	agent.Signal(syscall.SIGCONT)
	testkit.Eventually(t, "recovery", works)
	p.quiet("panic:", "throttling", "status=bounced")
}

// TestMail_LeaderKilled ensures that lookups on a survivor continue without a failure when the leader is killed,
// that writes come back, and that nothing acknowledged is lost. TestLeaderExit in package simulation checks how soon.
func TestMail_LeaderKilled(t *testing.T) {
	nodes, p, _ := newMailHost(t, nil)
	var stop atomic.Bool
	var lookups atomic.Int64
	var work sync.WaitGroup
	defer work.Wait()
	defer stop.Store(true)
	for range 2 {
		work.Go(func() {
			c := p.Proxymap("proxymap")
			defer c.Close()
			for !stop.Load() {
				if status, _, err := c.Lookup("raft:virtual", "alias@alias.test"); status != kit.StatusOK || err != nil {
					t.Errorf("lookup: status %s, %v", status, err)
					return
				}
				lookups.Add(1)
			}
		})
	}
	w := p.Proxymap("proxywrite")
	defer w.Close()
	kept := map[string]bool{}
	write := func(key string) error {
		status, err := w.Update("raft:virtual", key, "v")
		if status != kit.StatusOK || err != nil {
			return fmt.Errorf("update: status %s, %v", status, err)
		}
		kept[key] = true
		return nil
	}
	lead, others := leader(t, nodes)
	if lead == nodes[0] { // the one that Postfix uses: it has to survive
		nodes[0].Must("", "transfer-leader")
		testkit.Eventually(t, "another leader", func() error {
			if lead, others = leader(t, nodes); lead == nodes[0] {
				return fmt.Errorf("still %s", lead.Name)
			}
			return nil
		})
	}
	for i := range 20 {
		if err := write(fmt.Sprintf("before%d", i)); err != nil {
			t.Fatal(err)
		}
	}
	lead.End(syscall.SIGKILL)
	killed := time.Now()
	for i := 0; ; i++ {
		if err := write(fmt.Sprintf("after%d", i)); err == nil {
			break
		} else if time.Since(killed) > testkit.Patience {
			t.Fatal(err)
		}
	}
	lead.Start()
	lead.AwaitReady(3)
	for _, n := range nodes {
		testkit.Eventually(t, "same digest on "+n.Name, func() error {
			mine, theirs := n.Must("", "table", "info", "virtual", "--json"), others[0].Must("", "table", "info", "virtual", "--json")
			if mine != theirs {
				return fmt.Errorf("%s differs from %s", mine, theirs)
			}
			return nil
		})
		list := n.Must("", "list", "virtual")
		for key := range kept {
			if !strings.Contains(list, key+"\t") {
				t.Errorf("%s has lost %s", n.Name, key)
			}
		}
	}
	stop.Store(true)
	work.Wait()
	if lookups.Load() < 100 { // the whole takes less than a second
		t.Errorf("only %d lookups", lookups.Load())
	}
	p.quiet("panic:", "throttling", "agent is away")
}
