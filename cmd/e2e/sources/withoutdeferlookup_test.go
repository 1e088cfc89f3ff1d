package sources

// A migration leaves the defer lookup out if the operator does not want it, or if the host cannot answer it yet. These tests check what
// the operator is told then.

import (
	"os"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
)

// startRelayWithDomains starts a relay that has a table of domains, and its agent with some arguments.
func startRelayWithDomains(t *testing.T, agentArgs ...string) *mailRelay {
	r := newMailRelay(t)
	r.Write("domains", "relay.test OK\n")
	r.Write("main.cf", r.BaseSettings()+hostingMainCF+"relay_domains = texthash:$config_directory/domains\n")
	r.Write("master.cf", hostingMasterCF(r.SMTP))
	r.ReplacePostlogd()
	r.Start()
	startAgentsFor(t, 1, []*mailRelay{r}, agentArgs...)
	return r
}

// TestAdopt_RejectsStaleRecipients ensures that an operator who has chosen rejections is not told how to prevent them.
func TestAdopt_RejectsStaleRecipients(t *testing.T) {
	t.Parallel()
	r := startRelayWithDomains(t, "--stale-recipients", "reject")
	if out := r.Adopt(); strings.Contains(out, "raft:postraft.defer") {
		t.Errorf("adopt advises the defer lookup:\n%s", out)
	}
}

// TestAdopt_OldFrontEnd ensures that nobody is advised to add the defer lookup while that would defer all mail, and that a template keeps
// the protection that the previous release has written.
func TestAdopt_OldFrontEnd(t *testing.T) {
	t.Parallel()
	r := startRelayWithDomains(t)
	r.Adopt()
	r.installFrontEndWithoutDeferLookup()

	out := r.Adopt("--repair")
	clitest.Has(t, out, "is too old to answer it")
	if strings.Contains(out, "begin that list") {
		t.Errorf("adopt advises the defer lookup:\n%s", out)
	}

	record, err := os.ReadFile(r.File("postraft.adopted"))
	kit.Must(t, err)
	r.Write("postraft.adopted", string(record)+`deferred "smtpd_relay_restrictions" "reject_unauth_destination"`+"\n")
	r.MustRun("postconf", "-e", "smtpd_relay_restrictions = defer_unauth_destination")
	template := r.Agent.Must("", "adopt", "--lines", "template", "--config-dir", r.Config())
	clitest.Has(t, template, "smtpd_relay_restrictions = defer_unauth_destination\n", "is too old to answer it")
}

// installFrontEndWithoutDeferLookup installs a front end that works, but whose help does not name the defer lookup.
func (r *mailRelay) installFrontEndWithoutDeferLookup() {
	path := r.Path("sbin/postraft_proxymap")
	current := r.Path("postraft_proxymap")
	kit.Must(r.t, os.Rename(path, current))
	script := "#!/bin/sh\n[ \"$1\" = --help ] || exec " + current + " \"$@\"\n"
	kit.Must(r.t, os.WriteFile(path, []byte(script), 0o755))
}
