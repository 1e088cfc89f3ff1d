package sources

// smtpd(8) remembers the class of an address until it exits. These tests have one smtpd process, which has seen each address before its
// domain changes.

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/postfix/stamp"
)

// startRestartRelay starts a relay that has forwards for alias.test, and an empty list of mailbox domains.
func startRestartRelay(t *testing.T) *mailRelay {
	r := newMailRelay(t)
	r.Write("virtual", "alias.test domain\nann@alias.test ann@far.test\n")
	r.Write("domains", "# none yet\n")
	r.Write("mailboxes", "ann@alias.test ann/\nann@new.test ann/\n")
	aliasesListDomains := strings.Replace(hostingMainCF, "virtual_alias_domains =\n", "", 1)
	r.Write("main.cf", r.BaseSettings()+aliasesListDomains+`virtual_alias_maps = texthash:$config_directory/virtual
virtual_mailbox_domains = texthash:$config_directory/domains
virtual_mailbox_maps = texthash:$config_directory/mailboxes
smtpd_restriction_classes=own
own = permit
`)
	r.Write("master.cf", strings.Replace(hostingMasterCF(r.SMTP), "- - smtpd -o max_use=1", "- 1 smtpd -o max_use=1000", 1))
	r.Start()
	startAgentsFor(t, 1, []*mailRelay{r})
	return r
}

// startMigratedRestartRelay starts a migrated relay that has a mailbox domain already, because the first one would not count as new.
func startMigratedRestartRelay(t *testing.T) *mailRelay {
	r := startRestartRelay(t)
	r.Write("domains", "old.test OK\n")
	r.Adopt()
	kit.AwaitCaughtUp(t, r.Agent)
	return r
}

// awaitReloadAdvice waits until put does or does not advise a reload for a new domain, which shows whether the agent relies on the stamp.
func (r *mailRelay) awaitReloadAdvice(isWanted bool) {
	r.t.Helper()
	testkit.Eventually(r.t, "the agent has judged the stamp", func() error {
		out, _ := r.Agent.Command("", "put", "domains", "new.test", "OK", "--dry-run")
		if strings.Contains(out, "postfix reload") != isWanted {
			return fmt.Errorf("put says: %s", out)
		}
		return nil
	})
}

// reloadAndWait reloads Postfix, and waits until the old smtpd(8) has exited, and a new queue manager runs.
func (r *mailRelay) reloadAndWait() {
	r.t.Helper()
	old := slices.Concat(r.Daemons("qmgr"), r.Daemons("smtpd"))
	r.Reload()
	kit.AwaitExit(r.t, old...)
	testkit.Eventually(r.t, "a new queue manager", func() error {
		if len(r.Daemons("qmgr")) == 0 {
			return errors.New("none is running")
		}
		return nil
	})
}

// startNewSMTPD replaces smtpd(8) by a process that has read the files as they are now.
func (r *mailRelay) startNewSMTPD() {
	r.t.Helper()
	r.reloadAndWait()
	_, err := kit.Dialog(r.SMTP, "HELO far.test")
	kit.Must(r.t, err)
}

func (r *mailRelay) wantRcpt(recipient, code string) {
	r.t.Helper()
	reply, err := r.Rcpt("stranger@far.test", recipient)
	if err != nil || !strings.HasPrefix(reply, code) {
		r.t.Fatalf("%s: got %q, %v, want %s", recipient, reply, err, code)
	}
}

// changeEverywhere runs a command that changes a table, waits for its effect, and returns its output.
func (r *mailRelay) changeEverywhere(args ...string) string {
	r.t.Helper()
	out, code := r.Agent.Command("", append(args, "--wait-all")...)
	if code != 0 {
		r.t.Fatalf("%q exits %d:\n%s", args, code, out)
	}
	return out
}

// restartStampFile returns the file of the stamp that main.cf names.
func (r *mailRelay) restartStampFile() string {
	r.t.Helper()
	definition, _ := r.Command("postconf", "-h", "postraft_restart")
	name, isNamed := stamp.InRestartDefinition(definition)
	if !isNamed {
		r.t.Fatalf("postraft_restart is %q", definition)
	}
	return dbfile.FileOf(name.String())
}

// TestRestartStamp_DomainsWorkAtOnce ensures that a domain which is added, moved or removed has its effect at once, that an alias restarts
// nothing, and that a revert leaves no trace.
func TestRestartStamp_DomainsWorkAtOnce(t *testing.T) {
	t.Parallel()
	r := startRestartRelay(t)
	before := r.configuration()
	r.Adopt()
	template := r.Agent.Must("", "adopt", "--lines", "template", "--config-dir", r.Config())
	clitest.Has(t, template, "smtpd_restriction_classes=postraft_restart, own\n", "\npostraft_restart = check_client_access ")
	kit.AwaitCaughtUp(t, r.Agent)
	r.awaitReloadAdvice(false)

	r.wantRcpt("ann@new.test", "554")
	r.changeEverywhere("put", "domains", "new.test", "OK")
	r.wantRcpt("ann@new.test", "250")
	r.wantRcpt("mistyped@new.test", "550")

	r.wantRcpt("ann@alias.test", "250")
	if out := r.changeEverywhere("put", "domains", "alias.test", "OK"); strings.Contains(out, "reload") {
		t.Errorf("put advises a reload:\n%s", out)
	}
	r.wantRcpt("ann@alias.test", "250")
	r.changeEverywhere("delete", "virtual", "alias.test")
	r.changeEverywhere("delete", "virtual", "ann@alias.test")
	r.wantRcpt("ann@alias.test", "250")

	r.wantRcpt("ann@new.test", "250")
	r.changeEverywhere("delete", "domains", "new.test")
	r.wantRcpt("ann@new.test", "554")

	servers := r.Daemons("smtpd")
	r.changeEverywhere("put", "virtual", "bob@alias.test", "bob@far.test")
	r.wantRcpt("bob@alias.test", "250")
	if now := r.Daemons("smtpd"); len(now) == 0 || !slices.Equal(now, servers) {
		t.Errorf("an alias has replaced the processes %v by %v", servers, now)
	}

	file := r.restartStampFile()
	r.Adopt("--leave")
	if after := r.configuration(); after != before {
		t.Errorf("after the way back:\n%s\nbefore:\n%s", after, before)
	}
	if _, err := os.Stat(file); err == nil {
		t.Errorf("%s is left", file)
	}
}

// TestRestartStamp_OldTemplate ensures that a relay without the stamp defers a new domain instead of rejecting it, and that a repair adds the
// stamp.
func TestRestartStamp_OldTemplate(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startMigratedRestartRelay(t)
	r.MustRun("postconf", "-e", "smtpd_restriction_classes = own")
	r.MustRun("postconf", "-X", "postraft_restart")
	r.Reload()
	r.awaitReloadAdvice(true)

	r.wantRcpt("ann@new.test", "554")
	r.changeEverywhere("put", "domains", "new.test", "OK")
	r.wantRcpt("mistyped@new.test", "450")

	r.Adopt("--repair")
	testkit.Eventually(t, "no domain is new", func() error { return r.send("mistyped@new.test", "550") })
	r.wantRcpt("ann@new.test", "250")
}

// TestRestartStamp_UnopenedStamp ensures that a new domain is deferred, and never rejected, for as long as an smtpd(8) may not have the stamp
// open. After a reload, the stamp must work again.
func TestRestartStamp_UnopenedStamp(t *testing.T) {
	t.Parallel()
	faults := map[string]func(r *mailRelay){
		"an empty file": func(r *mailRelay) {
			kit.Must(r.t, os.Truncate(r.restartStampFile(), 0))
			r.startNewSMTPD()
		},
		"a file with garbage": func(r *mailRelay) {
			kit.Must(r.t, os.WriteFile(r.restartStampFile(), []byte(strings.Repeat("garbage\n", 2000)), 0o644))
			r.startNewSMTPD()
		},
		"a file that is put back": func(r *mailRelay) {
			file := r.restartStampFile()
			kit.Must(r.t, os.Rename(file, file+".moved"))
			r.startNewSMTPD()
			kit.Must(r.t, os.Rename(file+".moved", file))
		},
		"a new main.cf without a reload": func(r *mailRelay) {
			r.MustRun("postconf", "-e", "smtpd_restriction_classes = own")
			r.startNewSMTPD()
			r.MustRun("postconf", "-e", "smtpd_restriction_classes = postraft_restart, own")
		},
		// master(8) passes the old options also to an smtpd that starts later.
		"a new master.cf without a reload": func(r *mailRelay) {
			masterCF := string(clitest.ReadFile(r.t, r.File("master.cf")))
			r.Write("master.cf", strings.Replace(masterCF, "-o max_use=1000", "-o max_use=1000 -o smtpd_restriction_classes=own", 1))
			r.reloadAndWait()
			r.Write("master.cf", masterCF)
		},
	}
	for name, causeFault := range faults {
		t.Run(name, func(t *testing.T) {
			testkit.Long(t)
			t.Parallel()
			r := startMigratedRestartRelay(t)
			r.Agent.End(syscall.SIGTERM) // The agent would otherwise repair the file before smtpd starts.
			causeFault(r)
			r.Agent.Start()
			r.Agent.AwaitReady(1)
			r.awaitFrontEnd()
			kit.AwaitCaughtUp(t, r.Agent)

			r.awaitRejection("ann@new.test")
			r.changeEverywhere("put", "domains", "new.test", "OK")
			r.wantRcpt("ann@new.test", "450")

			r.reloadAndWait()
			testkit.Eventually(t, "no domain is new", func() error { return r.send("mistyped@new.test", "550") })
			r.awaitRejection("ann@newer.test")
			r.changeEverywhere("put", "domains", "newer.test", "OK")
			r.wantRcpt("ann@newer.test", "550") // The domain is known, and has no such mailbox.
		})
	}
}

// TestRestartStamp_LostClass ensures that the status reports a list of classes that has lost the stamp, and that a repair ends that.
func TestRestartStamp_LostClass(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startMigratedRestartRelay(t)
	r.MustRun("postconf", "-e", "smtpd_restriction_classes = own")
	r.awaitWarning("has lost the restriction class postraft_restart", true)
	r.Adopt("--repair")
	r.awaitWarning("no longer as it was migrated", false)
}

// awaitWarning waits until the status has, or does not have, a warning with a text.
func (r *mailRelay) awaitWarning(text string, isWanted bool) {
	r.t.Helper()
	r.Agent.AwaitStatus(fmt.Sprintf("the presence of %q is %v", text, isWanted), func(status api.Status) error {
		if strings.Contains(strings.Join(status.Warnings, "\n"), text) != isWanted {
			return fmt.Errorf("the warnings are %q", status.Warnings)
		}
		return nil
	})
}

// awaitRejection waits until smtpd(8) rejects an address in a foreign domain. It defers the address while the agent is catching up.
func (r *mailRelay) awaitRejection(recipient string) {
	r.t.Helper()
	testkit.Eventually(r.t, "the rejection of "+recipient, func() error { return r.send(recipient, "554") })
}
