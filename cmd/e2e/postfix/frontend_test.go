package postfix

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// The tests in this file are about the front end: a genuine Postfix, and an agent in this process.

type fixture struct {
	*postfix
	agent *memAgent
	sink  *sink
}

func newFixture(t *testing.T, change func(*fixture)) *fixture {
	t.Helper()
	kit.NeedPostfix(t)
	t.Parallel()
	a := newMemAgent(t)
	a.put("virtual", "alias@alias.test", "box@relay.test")
	a.put("recipients", "box@relay.test", "x")
	a.put("senders", "spam@sender.test", "REJECT not you")
	a.put("relocated", "gone@relay.test", "elsewhere")
	s := newSink(t)
	f := &fixture{newPostfix(t, a.runDir, s.port), a, s}
	a.start()
	if change != nil {
		change(f)
	}
	f.start()
	return f
}

// found returns an error unless postmap finds the alias.
func (f *fixture) found() error {
	if out, status := f.postmap("-q", "alias@alias.test", "raft:virtual"); out != "box@relay.test\n" || status != 0 {
		return fmt.Errorf("postmap -q: %q, status %d", out, status)
	}
	return nil
}

func (f *fixture) frontEnds() []int { return f.Daemons("postraft_proxymap") }

// frontEnd returns the only process of the service.
func (f *fixture) frontEnd() int {
	f.t.Helper()
	pids := f.frontEnds()
	if len(pids) != 1 {
		f.t.Fatalf("processes of the service: %v, want one", pids)
	}
	return pids[0]
}

// TestFrontEnd_Serves ensures that postmap works through the front end, that refusals are logged in
// Postfix's log with the parameter to edit, and that local tables are answered by the stock service.
func TestFrontEnd_Serves(t *testing.T) {
	f := newFixture(t, nil)
	if out, status := f.postmap("-q", "Alias@ALIAS.test", "raft:virtual"); out != "box@relay.test\n" || status != 0 {
		t.Errorf("postmap -q in mixed case: %q, status %d", out, status)
	}
	if out, status := f.postmap("-q", "nobody", "raft:virtual"); out != "" || status != 1 {
		t.Errorf("postmap -q of a missing key: %q, status %d", out, status)
	}
	if out, status := f.postmap("-q", "root", "unix:passwd.byname"); !strings.HasPrefix(out, "root:x:0:") || status != 0 {
		t.Errorf("local table: %q, status %d", out, status)
	}
	if out, status := f.postmap("-q", "no-such-user", "unix:passwd.byname"); out != "" || status != 1 {
		t.Errorf("missing key of a local table: %q, status %d", out, status)
	}
	if out, status := f.postmap("-q", "x", "raft:secret"); !strings.Contains(out, "not configured for table") || status != 1 {
		t.Errorf("unapproved table: %q, status %d", out, status)
	}
	f.AwaitLog("postfix/postraft_proxymap[", approveSecret, `request for unapproved table: "raft:secret"`)
	if out, status := f.postmap("-d", "x", "raft:recipients"); !strings.Contains(out, "not configured for table") || status != 1 {
		t.Errorf("unapproved table for writing: %q, status %d", out, status)
	}
	f.AwaitLog("to approve this table for read-write access, list proxy:raft:recipients in main.cf:proxy_write_maps")
	if out, status := f.postmap("-d", "alias@alias.test", "raft:virtual"); status != 0 {
		t.Errorf("postmap -d: %q, status %d", out, status)
	}
	if out, status := f.postmap("-d", "alias@alias.test", "raft:virtual"); status != 1 || out != "" {
		t.Errorf("postmap -d of a missing key: %q, status %d", out, status)
	}
	f.quiet("panic:", "throttling")
}

// TestFrontEnd_AgentAway ensures that while the agent is down clients get RETRY, mail is deferred
// and not bounced, and everything continues on its own when the agent is back.
func TestFrontEnd_AgentAway(t *testing.T) {
	f := newFixture(t, func(f *fixture) {
		f.agent.stop() // not even there at the start
		for i := range 20 {
			f.agent.put("recipients", fmt.Sprintf("u%d@relay.test", i), "x")
		}
	})
	// Postfix itself remembers addresses whose resolving failed: no address is used twice.
	n := 0
	rcpt := func(want string) {
		t.Helper()
		n++
		f.wantRcpt(fmt.Sprintf("s%d@sender.test", n), fmt.Sprintf("u%d@relay.test", n), want)
	}
	away := func() {
		t.Helper()
		if out, status := f.postmap("-q", "alias@alias.test", "raft:virtual"); status == 0 || !strings.Contains(out, "fatal") {
			t.Errorf("postmap -q: %q, status %d; want a failure", out, status)
		}
		rcpt("451 4.3.0")
		rcpt("451 4.3.0")
	}
	delivered := func(marker string) {
		t.Helper()
		testkit.Eventually(t, "delivery of "+marker, func() error {
			_, err := f.sink.Received(marker)
			return err
		})
	}
	away()
	// What is submitted on the host waits in the maildrop queue.
	if out, status := kit.Command(t, "Subject: x\n\nmail-waits\n", kit.PostfixCommand("sendmail"), "-C", f.Config(),
		"alias@alias.test"); status != 0 {
		t.Errorf("sendmail: %q, status %d", out, status)
	}
	f.AwaitLog("virtual_alias_maps map lookup problem", "message not accepted, try again later")
	f.agent.start()
	testkit.Eventually(t, "recovery", f.found)
	rcpt("250")
	f.Control("flush")
	delivered("mail-waits")

	f.sink.Busy.Store(true)
	for _, marker := range []string{"mail-one", "mail-two"} { // the queue manager remembers the last address
		n++
		if reply, err := f.Send(fmt.Sprintf("u%d@relay.test", n), marker); err != nil || !strings.HasPrefix(reply, "250") {
			t.Fatalf("message not taken: %q, %v", reply, err)
		}
	}
	f.AwaitLog("status=deferred", fmt.Sprintf("u%d@relay.test", n-1), "busy")
	f.AwaitLog("status=deferred", fmt.Sprintf("u%d@relay.test", n), "busy")
	f.agent.stop()
	f.sink.Busy.Store(false)
	away()
	f.AwaitLog("status=deferred", "address resolver failure")
	f.agent.start()
	testkit.Eventually(t, "recovery", f.found)
	if reply, err := f.Send("alias@alias.test", "mail-three"); err != nil || !strings.HasPrefix(reply, "250") {
		t.Errorf("message not taken: %q, %v", reply, err)
	}
	for _, marker := range []string{"mail-one", "mail-two", "mail-three"} {
		delivered(marker)
	}
	f.quiet("status=bounced", "panic:", "throttling")
}

// TestFrontEnd_Restarts ensures that no lookup turns into "not found" while Postfix is reloaded, stopped
// and started under traffic, that approval follows main.cf without a reload, and that the processes go.
func TestFrontEnd_Restarts(t *testing.T) {
	testkit.Long(t)
	f := newFixture(t, func(f *fixture) {
		f.collectLog()
		for i := range 100 {
			f.agent.put("recipients", fmt.Sprintf("u%d@relay.test", i), "x")
		}
	})
	var stop atomic.Bool
	var lookups, sessions atomic.Int64
	var work sync.WaitGroup
	fail := make(chan string, 64)
	complain := func(format string, args ...any) {
		select {
		case fail <- fmt.Sprintf(format, args...):
		default:
		}
	}
	for w := range 4 {
		work.Go(func() {
			c := f.Proxymap("proxymap")
			c.Pause = 50 * time.Millisecond
			c.Timeout = 30 * time.Second
			defer c.Close()
			for i := w; !stop.Load(); i++ {
				status, value, err := c.Lookup("raft:recipients", fmt.Sprintf("u%d@relay.test", i%100))
				if err != nil || status != kit.StatusOK || value != "x" {
					complain("lookup: status %s, value %q, %v", status, value, err)
					return
				}
				if lookups.Add(1); i%50 == 0 {
					c.Close() // most clients of Postfix are short-lived
				}
			}
		})
	}
	work.Go(func() {
		for i := 0; !stop.Load(); i++ {
			// smtpd itself goes away at a stop: only its answers count.
			reply, err := f.Rcpt("a@sender.test", fmt.Sprintf("u%d@relay.test", i%100))
			if err != nil {
				time.Sleep(50 * time.Millisecond)
				continue
			}
			if sessions.Add(1); !strings.HasPrefix(reply, "250") && !strings.HasPrefix(reply, "421") {
				complain("RCPT: %q", reply)
			}
		}
	})
	// progress waits until both kinds of traffic went on.
	progress := func(what string) {
		t.Helper()
		l, s := lookups.Load(), sessions.Load()
		testkit.Eventually(t, "traffic after "+what, func() error {
			select {
			case problem := <-fail:
				t.Fatalf("after %s: %s", what, problem)
			default:
			}
			if lookups.Load() < l+500 || sessions.Load() < s+3 {
				return fmt.Errorf("%d lookups, %d sessions", lookups.Load()-l, sessions.Load()-s)
			}
			return nil
		})
	}
	defer work.Wait()
	defer stop.Store(true)
	progress("the start")
	for range 3 {
		before := f.frontEnds()
		f.Reload()
		progress("postfix reload")
		kit.AwaitExit(t, before...)
	}
	for range 2 {
		f.Control("stop")
		f.Control("start")
		progress("postfix stop and start")
	}
	if _, status := f.postmap("-q", "k", "raft:late"); status != 1 {
		t.Fatalf("postmap of a table not approved: status %d", status)
	}
	f.agent.put("late", "k", "v")
	f.settings["proxy_read_maps"] = "proxy:raft:late proxy:raft:virtual $relay_recipient_maps $smtpd_sender_restrictions " +
		"$relocated_maps $local_recipient_maps"
	f.configure() // and no reload
	testkit.Eventually(t, "new approval", func() error {
		if out, _ := f.postmap("-q", "k", "raft:late"); out != "v\n" {
			return fmt.Errorf("postmap -q: %q", out)
		}
		return nil
	})
	progress("a change of proxy_read_maps")
	stop.Store(true)
	work.Wait()
	t.Logf("%d lookups, %d SMTP sessions", lookups.Load(), sessions.Load())
	f.quiet("panic:", "throttling", "exit status 1", "killed by signal", "status update", "try again later", "deferring requests")
}

// TestFrontEnd_ReloadedWhileStarting ensures that master(8) does not throttle a service whose front end is still asking
// postconf(1) when Postfix is reloaded.
func TestFrontEnd_ReloadedWhileStarting(t *testing.T) {
	commands := t.TempDir()
	asked := filepath.Join(commands, "asked")
	f := newFixture(t, func(f *fixture) {
		programs, err := filepath.Glob(kit.PostfixCommand("post*"))
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range programs {
			if err := os.Symlink(p, filepath.Join(commands, filepath.Base(p))); err != nil {
				t.Fatal(err)
			}
		}
		postconf := filepath.Join(commands, "postconf")
		if err := os.Remove(postconf); err != nil {
			t.Fatal(err)
		}
		slow := "#!/bin/sh\ngrep -q postraft_proxymap /proc/$PPID/cmdline && { : >" + asked + "; sleep 1; }\nexec " +
			kit.PostfixCommand("postconf") + " \"$@\"\n"
		if err := os.WriteFile(postconf, []byte(slow), 0o755); err != nil {
			t.Fatal(err)
		}
		f.settings["command_directory"] = commands
	})
	var asking sync.WaitGroup
	defer asking.Wait()
	asking.Go(func() { f.postmap("-q", "alias@alias.test", "raft:virtual") }) // makes master(8) start the front end
	testkit.Eventually(t, "the front end asks postconf", func() error {
		_, err := os.Stat(asked)
		return err
	})
	f.Reload()
	testkit.Eventually(t, "a lookup after the reload", f.found)
	f.quiet("fatal:", "throttling")
}

// TestFrontEnd_Removed ensures that a process whose service has gone from master.cf ends at once: master
// waits for it in a busy loop.
func TestFrontEnd_Removed(t *testing.T) {
	f := newFixture(t, nil)
	if err := f.found(); err != nil {
		t.Fatal(err)
	}
	f.configure()
	path := filepath.Join(f.Config(), "master.cf")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(strings.ReplaceAll(string(text), "\nproxymap unix", "\nproxymap2 unix")),
		0o644); err != nil {
		t.Fatal(err)
	}
	pid := f.frontEnd()
	f.Reload()
	kit.AwaitExit(t, pid)
	c := f.Proxymap("proxymap2")
	defer c.Close()
	if status, _, err := c.Lookup("raft:virtual", "alias@alias.test"); status != kit.StatusOK || err != nil {
		t.Errorf("service under its new name: %s, %v", status, err)
	}
	f.quiet("throttling", "panic:")
}

// TestFrontEnd_BadConfiguration ensures that a line in master.cf that makes no sense is reported in
// Postfix's log and throttled, not restarted without end.
func TestFrontEnd_BadConfiguration(t *testing.T) {
	f := newFixture(t, func(f *fixture) { f.master.Options += " --no-such-option x" })
	c := f.Proxymap("proxymap")
	c.Timeout = 500 * time.Millisecond
	defer c.Close()
	if status, _, err := c.Lookup("raft:virtual", "x"); err == nil {
		t.Errorf("lookup answered with status %s", status)
	}
	f.AwaitLog("postfix/postraft_proxymap[", "fatal: ", "unknown flag: --no-such-option")
	f.AwaitLog("bad command startup -- throttling")
	if n := strings.Count(f.Log(), "unknown flag"); n > 2 {
		t.Errorf("%d processes were started", n)
	}
}
