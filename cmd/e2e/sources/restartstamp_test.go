package sources

// smtpd(8) remembers the class of an address until it exits. These tests have one smtpd process, which has seen each address before its
// domain changes.

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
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
	r := startRestartRelay(t)
	r.Write("domains", "old.test OK\n")
	r.Adopt()
	kit.AwaitCaughtUp(t, r.Agent)
	r.MustRun("postconf", "-e", "smtpd_restriction_classes = own")
	r.MustRun("postconf", "-X", "postraft_restart")
	r.Reload()
	testkit.Eventually(t, "the agent notices the template", func() error {
		if out, _ := r.Agent.Command("", "put", "domains", "new.test", "OK", "--dry-run"); !strings.Contains(out, "postfix reload") {
			return fmt.Errorf("put says: %s", out)
		}
		return nil
	})

	r.wantRcpt("ann@new.test", "554")
	r.changeEverywhere("put", "domains", "new.test", "OK")
	r.wantRcpt("mistyped@new.test", "450")

	r.Adopt("--repair")
	testkit.Eventually(t, "no domain is new", func() error { return r.send("mistyped@new.test", "550") })
	r.wantRcpt("ann@new.test", "250")
}
