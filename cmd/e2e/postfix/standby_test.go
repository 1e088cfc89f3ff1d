package postfix

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/fsm/standby"
	"postraft/proxy/master"
)

// newStandbyRelay starts a Postfix whose front ends have --standby, with an agent that runs as another user. It returns once the standby
// copy has all tables.
func newStandbyRelay(t *testing.T, chroot string) *relay {
	t.Helper()
	kit.NeedPostfix(t)
	t.Parallel()
	agent := newAgent(t, "--alias", "hash:/old=recipients")
	agent.RunAs("nobody")

	r := &relay{sink: newSink(t)}
	r.postfix = newPostfix(t, agent.Path("run"), r.sink.port)
	r.Agent = agent // It is not attached, so it learns of the instance from the front end.
	r.master.Options += " --standby --data-dir " + r.Agent.Path("data")
	r.master.Chroot = chroot
	r.settings["proxy_read_maps"] = "$virtual_alias_maps $relay_recipient_maps $smtpd_sender_restrictions $relocated_maps " +
		"$local_recipient_maps proxy:hash:/old proxy:raft:extra"
	r.Agent.Start()
	r.Agent.AwaitReady(1)
	r.Agent.Must("alias@alias.test box@relay.test\n", "table", "import", "virtual", "-")
	r.Agent.Must("box@relay.test x\n", "table", "import", "recipients", "-")
	r.Agent.Must("/^spam@/ REJECT\n/^[^@]*$/ REJECT a partial key\n", "table", "import", "senders", "-", "--type", "regexp")
	r.Agent.Must("", "table", "create", "relocated", "--expire-after", "1d")
	r.Agent.Must("k v\n", "table", "import", "extra", "-")
	r.start()
	r.wantRcpt("a@sender.test", "new@relay.test", "550")

	testkit.Within(t, testkit.LongPatience, "a standby copy for this Postfix", func() error {
		saved, err := standby.Load(r.Agent.Path("data"))
		if err == nil && saved.Rules[r.Config()] == nil {
			return fmt.Errorf("the copy has the rules %v", saved.Rules)
		}
		return err
	})
	return r
}

// wantStaleMail checks that mail to existing recipients is delivered, and that unknown recipients are deferred. marker identifies the
// message.
func (r *relay) wantStaleMail(marker string) {
	r.t.Helper()
	if reply, err := r.Send("alias@alias.test", marker); err != nil || !strings.HasPrefix(reply, "250") {
		r.t.Fatalf("%s: the message got %q, %v", marker, reply, err)
	}
	testkit.Within(r.t, testkit.Patience, "delivery of "+marker, func() error {
		_, err := r.sink.Received(marker)
		return err
	})
	r.wantRcpt("a@sender.test", "root@local.test", "250")
	r.wantRcpt("spam@sender.test", "box@relay.test", "554")
	for _, unknown := range []string{"new@relay.test", "new@alias.test", "new@local.test"} {
		r.wantRcpt("a@sender.test", unknown, "451")
	}
}

// awaitAgent waits until the agent answers again, and nothing reports a standby.
func (r *relay) awaitAgent() {
	r.t.Helper()
	testkit.Within(r.t, testkit.Patience, "the end of the standby", func() error {
		if reply, err := r.Rcpt("a@sender.test", "new@relay.test"); !strings.HasPrefix(reply, "550") {
			return fmt.Errorf("an unknown recipient gets %q, %v", reply, err)
		}
		if out := r.Agent.Must("", "status"); strings.Contains(out, "standby") {
			return fmt.Errorf("status:\n%s", out)
		}
		return nil
	})
}

// checkLookup returns an error unless a lookup has the wanted status.
func (r *relay) checkLookup(table, key, want string) error {
	c := r.Proxymap("proxymap")
	c.Timeout = testkit.Patience
	defer c.Close()
	if status, _, err := c.Lookup(table, key); err != nil || status != want {
		return fmt.Errorf("lookup of %s in %s: status %s, %v; want %s", key, table, status, err, want)
	}
	return nil
}

func (r *relay) wantLookup(table, key, want string) {
	r.t.Helper()
	if err := r.checkLookup(table, key, want); err != nil {
		r.t.Error(err)
	}
}

// wantStatus checks that "postraft status" fails while the agent is down, and says the given text. The timeout keeps the command from
// waiting five seconds for a restart.
func (r *relay) wantStatus(text string) {
	r.t.Helper()
	if out, code := r.Agent.Command("", "status", "--timeout", "100ms"); code == 0 || !strings.Contains(out, text) {
		r.t.Errorf("status exits %d, and should say %q:\n%s", code, text, out)
	}
}

// replaceFrontEnds reloads Postfix, and waits until its previous front ends have exited.
func (r *relay) replaceFrontEnds() {
	r.t.Helper()
	previous := r.postfix.Daemons("postraft_proxymap")
	r.Reload()
	kit.AwaitExit(r.t, previous...)
}

// TestStandby_OverdueBan ensures that a ban ends while the agent is down, and that a forward which has ended before it still gets mail.
func TestStandby_OverdueBan(t *testing.T) {
	testkit.Long(t)
	r := newStandbyRelay(t, "n")
	r.Agent.Must("", "table", "drop", "senders", "--yes", "--force")
	r.Agent.Must("", "table", "create", "senders")
	r.replaceFrontEnds()
	r.Agent.Must("", "put", "virtual", "left@alias.test", "box@relay.test", "--expires", "20s")
	r.Agent.Must("", "ban", "senders", "spam@sender.test", "REJECT", "--for", "20s", "--jail", "spam", "--host", "mx1")
	r.Agent.End(syscall.SIGTERM)
	testkit.Within(t, testkit.LongPatience, "the end of the ban", func() error {
		if reply, err := r.Rcpt("spam@sender.test", "box@relay.test"); !strings.HasPrefix(reply, "250") {
			return fmt.Errorf("the banned sender gets %q, %v", reply, err)
		}
		return nil
	})
	r.wantRcpt("a@sender.test", "left@alias.test", "250")
	r.AwaitLog("warning: this relay is on standby since")
}

// TestStandby_Stopped ensures that mail flows after a clean stop, with the last change, and also after a reload of Postfix.
func TestStandby_Stopped(t *testing.T) {
	r := newStandbyRelay(t, "y")
	r.Agent.Must("", "put", "recipients", "last@relay.test", "x")
	r.Agent.End(syscall.SIGTERM)
	r.AwaitLog("warning: this relay is on standby since")
	r.wantStatus("on standby since")
	r.wantStaleMail("mail-stopped")
	r.wantRcpt("a@sender.test", "Last@relay.test", "250")
	r.wantLookup("raft:secret", "k", kit.StatusDeny)
	writer := r.Proxymap("proxywrite")
	defer writer.Close()
	if status, err := writer.Update("raft:virtual", "k", "v"); status != kit.StatusRetry || err != nil {
		t.Errorf("update on standby: status %s, %v", status, err)
	}

	before, _ := master.ReadOutage(r.Agent.Path("run"))
	r.replaceFrontEnds()
	r.wantStaleMail("mail-reloaded")
	if after, _ := master.ReadOutage(r.Agent.Path("run")); !after.Since.Equal(before.Since) {
		t.Errorf("the reload has moved the start of the standby from %v to %v", before.Since, after.Since)
	}
	r.Agent.Start()
	r.awaitAgent()
	r.quiet("status=bounced", "status=deferred", "panic:", "fatal:", "throttling")
}

// TestStandby_Repair ensures that mail flows while a damaged node repairs itself, and that no existing recipient is rejected or deferred.
func TestStandby_Repair(t *testing.T) {
	testkit.Long(t)
	r := newStandbyRelay(t, "n")
	var others []*kit.Agent
	for _, name := range []string{"n2", "n3"} {
		other := kit.NewAgent(t, kit.AgentConfig{Program: r.Agent.Program, Name: name, Dir: kit.MemoryDir(t)})
		secret, err := os.ReadFile(r.Agent.Secret)
		kit.Must(t, err)
		kit.Must(t, os.WriteFile(other.Secret, secret, 0o600))
		other.Args = append(other.Args, "--join", r.Agent.Gossip, "--heartbeat-timeout", "1s")
		other.Start()
		others = append(others, other)
	}
	for _, other := range others {
		other.AwaitReady(3)
	}
	r.Agent.End(syscall.SIGTERM)
	r.AwaitLog("warning: this relay is on standby since")
	others[0].Must("", "put", "--timeout", "1m", "extra", "k", "a leader exists")
	kit.Must(t, os.Truncate(r.Agent.Path("data/stable.db"), 0))

	r.Agent.Start()
	testkit.Eventually(t, "the repair ends", func() error {
		r.wantRcpt("a@sender.test", "box@relay.test", "250")
		status, err := r.Agent.Status()
		if err == nil && !status.Ready {
			return fmt.Errorf("the node is not ready: %s", status.NotReady)
		}
		return err
	})
	r.awaitAgent()
	kit.Must(t, r.Agent.Said("the damaged data was set aside"))
}

// TestStandby_Hung ensures that the daemons that are connected to a paused agent continue, and that the agent is not harmed.
func TestStandby_Hung(t *testing.T) {
	testkit.Long(t)
	r := newStandbyRelay(t, "y")
	r.wantRcpt("a@sender.test", "box@relay.test", "250")
	kit.Suspend(t, r.Agent.Cmd.Process.Pid)
	r.wantStaleMail("mail-paused")
	r.Agent.Signal(syscall.SIGCONT)
	r.awaitAgent()

	kit.Suspend(t, r.Agent.Cmd.Process.Pid)
	r.replaceFrontEnds()
	r.wantStaleMail("mail-paused-and-reloaded")
	r.quiet("status=bounced", "panic:", "fatal:", "throttling")
}

// TestStandby_Reboot ensures that the copy alone is enough, and that it is used until the agent has tables again.
func TestStandby_Reboot(t *testing.T) {
	testkit.Long(t)
	r := newStandbyRelay(t, "n")
	r.Control("stop")
	r.Agent.End(syscall.SIGKILL)
	for _, dir := range []string{r.Agent.Path("run"), r.Agent.Path("data/wal")} {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	}
	r.Control("start")
	r.wantStaleMail("mail-rebooted")
	r.wantLookup("hash:/old", "box@relay.test", kit.StatusOK)
	r.wantStatus("on standby since")

	// The node has no cluster to get its tables from, so it never becomes ready.
	r.Agent.Args = append(r.Agent.Args, "--reset")
	r.Agent.Start()
	testkit.Within(t, testkit.Patience, "the agent's warning", func() error {
		if out, _ := r.Agent.Command("", "status"); !strings.Contains(out, "WARNING: this relay is on standby since") {
			return fmt.Errorf("status:\n%s", out)
		}
		return nil
	})
	r.replaceFrontEnds()
	r.wantStaleMail("mail-not-ready")
}

// TestStandby_SlowStart ensures that the standby continues until the agent has read main.cf, which postconf(1) holds up here.
func TestStandby_SlowStart(t *testing.T) {
	testkit.Long(t)
	r := newStandbyRelay(t, "n")
	r.Agent.End(syscall.SIGTERM)
	r.AwaitLog("warning: this relay is on standby since")
	dir := kit.ShortDir(t)
	script := fmt.Sprintf("#!/bin/sh\nwhile [ -e %s/hold ]; do sleep 0.1; done\nexec %s \"$@\"\n", dir, kit.PostfixCommand("postconf"))
	kit.Must(t, os.WriteFile(dir+"/postconf", []byte(script), 0o755))
	kit.Must(t, os.WriteFile(dir+"/hold", nil, 0o644))
	r.Agent.Env = append(r.Agent.Env, "PATH="+dir+":"+os.Getenv("PATH"))
	r.Agent.Start()
	r.Agent.AwaitReady(1)

	if out, _ := r.Agent.Command("", "status"); !strings.Contains(out, "this relay is on standby since") {
		t.Errorf("the agent has taken over:\n%s", out)
	}
	r.wantStaleMail("mail-slow-start")
	kit.Must(t, os.Remove(dir+"/hold"))
	r.awaitAgent()
}

// TestStandby_Unusable ensures that raft tables get RETRY without a usable copy or without the option, and that other tables work.
func TestStandby_Unusable(t *testing.T) {
	testkit.Long(t)
	r := newStandbyRelay(t, "n")
	wantRetry := func() {
		t.Helper()
		for _, table := range []string{"raft:recipients", "hash:/old"} {
			r.wantLookup(table, "box@relay.test", kit.StatusRetry)
			r.wantLookup(table, "new@relay.test", kit.StatusRetry)
		}
		r.wantLookup("unix:passwd.byname", "root", kit.StatusOK)
		r.wantLookup("unix:passwd.byname", "no-such-user", kit.StatusNoKey)
	}
	r.Agent.Must("", "table", "set", "recipients", "--max-staleness", "1s")
	r.Agent.End(syscall.SIGTERM)
	wantRetry()
	r.wantLookup("raft:extra", "k", kit.StatusOK)
	r.wantStatus("max_staleness defers lookups")

	options := r.master.Options
	r.master.Options = strings.Replace(options, " --standby", "", 1)
	r.configure()
	r.replaceFrontEnds()
	wantRetry()
	r.wantLookup("raft:extra", "k", kit.StatusRetry)

	r.master.Options = options
	r.configure()
	if err := os.Truncate(standby.Path(r.Agent.Path("data")), 100); err != nil {
		t.Fatal(err)
	}
	r.replaceFrontEnds()
	wantRetry()
	r.wantStatus("the standby copy is unusable")

	if err := os.Remove(standby.Path(r.Agent.Path("data"))); err != nil {
		t.Fatal(err)
	}
	r.replaceFrontEnds()
	wantRetry()
	r.AwaitLog("on standby since", "there is no standby copy")
}

// TestFrontEnd_ApprovalWithdrawn ensures that approvals follow main.cf without a reload, with the agent and on standby.
func TestFrontEnd_ApprovalWithdrawn(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, chroot := range []string{"n", "y"} {
		t.Run("chroot="+chroot, func(t *testing.T) {
			r := newStandbyRelay(t, chroot)
			approve := func(list string) {
				out, code := kit.Command(t, "", kit.PostfixCommand("postconf"), "-c", r.Config(), "-e", "proxy_read_maps = "+list)
				if code != 0 {
					t.Fatalf("postconf: %s", out)
				}
			}
			withdrawAndRestore := func() {
				r.wantLookup("raft:extra", "k", kit.StatusOK)
				approve(strings.TrimSuffix(r.settings["proxy_read_maps"], "proxy:raft:extra"))
				testkit.Within(t, testkit.Patience, "the withdrawal", func() error { return r.checkLookup("raft:extra", "k", kit.StatusDeny) })
				approve(r.settings["proxy_read_maps"])
				testkit.Within(t, testkit.Patience, "the approval", func() error { return r.checkLookup("raft:extra", "k", kit.StatusOK) })
			}
			withdrawAndRestore()
			r.Agent.End(syscall.SIGTERM)
			withdrawAndRestore()
			r.quiet("reload --", "throttling")
		})
	}
}
