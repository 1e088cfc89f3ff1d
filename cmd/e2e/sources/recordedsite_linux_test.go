package sources

// A relay may be upgraded while its database is down, and must then answer from what the previous release has stored. So each release
// records the files of one migrated relay (see recordsite_linux_test.go), and this file starts the current version on them.
//
// Those files contain absolute paths, some of them under checksums. The relay therefore always lives in /run/site, in namespaces of
// its own. Those also keep the name and the addresses of the machine out of a recording.

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

const (
	releasesDir = "../upgrade/testdata" // has the recordings, such as 1.9.0/site
	siteRoot    = "/run/site"
)

// TestRecordedSite ensures that the recorded relay of each release handles mail without its database. "make testdata" adds a recording.
func TestRecordedSite(t *testing.T) {
	t.Parallel()
	kit.NeedPostfix(t)
	if version := os.Getenv("TESTDATA"); version != "" {
		t.Run("record", func(t *testing.T) {
			clitest.OnOwnHost(t, func() { recordSite(t, filepath.Join(releasesDir, version, "site")) })
		})
		if t.Failed() {
			return
		}
	}

	recordings, err := filepath.Glob(filepath.Join(releasesDir, "*", "site"))
	kit.Must(t, err)
	if len(recordings) == 0 {
		t.Fatal("no release has recorded a site")
	}
	for _, recording := range recordings {
		t.Run(filepath.Base(filepath.Dir(recording)), func(t *testing.T) {
			t.Parallel()
			clitest.OnOwnHost(t, func() { checkRecordedSite(t, recording) })
		})
	}
}

func checkRecordedSite(t *testing.T, recording string) {
	r := newRelayInSiteRoot(t)
	restoreSiteFiles(t, recording)
	r.compileLists()
	r.ReplacePostlogd()
	r.Start()

	t.Log("the front end answers from the standby copy, before the agent has run")
	r.wantRecordedMail()

	t.Log("the agent answers from its data directory")
	r.Agent.Start()
	r.Agent.AwaitReady(1)
	r.awaitFrontEnd()
	r.Restart() // Its daemons remember some answers of the front end.
	r.wantRecordedMail()

	t.Log("the agent still watches the file, and still knows the migration")
	awaitEntry(t, r.Agent, "lists", "staff@example.com")
	r.Write("lists", recordedLists+"news@example.com bob@example.com\n")
	r.compileLists()
	awaitEntry(t, r.Agent, "lists", "news@example.com")
	wayBack := r.Agent.Must("", "adopt", "--leave", "--config-dir", r.Config())
	if original := "mysql:" + r.File("aliases.cf"); !strings.Contains(wayBack, original) {
		t.Errorf("the way back does not lead to %s:\n%s", original, wayBack)
	}

	t.Log("a template gets the site's own restriction, with the defer lookup")
	clitest.Has(t, r.Agent.Must("", "adopt", "--lines", "template", "--config-dir", r.Config()),
		"smtpd_relay_restrictions = check_recipient_access proxy:raft:postraft.defer, reject_unauth_destination\n")

	t.Log("the agent has the edited query from dbsettings.json")
	r.wantStoredQuery()
}

// wantStoredQuery removes the other files with the query for mailboxes. A fallback copy is ready only if it was filled for the query that
// the agent uses.
func (r *mailRelay) wantStoredQuery() {
	restartAgent(r.Agent, 1, func() {
		kit.Must(r.t, os.Remove(r.File("boxes.cf")))
		kit.Must(r.t, os.Remove(r.File("boxes.cf.postraft-fallback")))
	})
	r.Agent.AwaitStatus("both copies are ready", func(status api.Status) error {
		copies := status.Fallbacks
		if len(copies) != 2 || !copies[0].Ready || !copies[1].Ready {
			return fmt.Errorf("the copies are %+v", copies)
		}
		return nil
	})
}

// wantRecordedMail sends one message for each kind of stored data.
func (r *mailRelay) wantRecordedMail() {
	r.t.Helper()
	for _, test := range []struct {
		to   string
		why  string
		want kit.Fate
	}{
		{to: "ann@example.com", why: "in the fallback copy", want: kit.Fate{Outcome: kit.Delivered, Route: "ann@example.com inside"}},
		{to: "cy@example.com", why: "found by the edited query", want: kit.Fate{Outcome: kit.Delivered, Route: "cy@example.com inside"}},
		{to: "info@example.com", why: "in a migrated table", want: kit.Fate{Outcome: kit.Delivered, Route: "ann@example.com inside"}},
		{to: "staff@example.com", why: "in the watched file", want: kit.Fate{Outcome: kit.Delivered, Route: "bob@example.com inside"}},
		{to: "nobody@example.com", why: "unknown, but possibly new", want: kit.Fate{Outcome: kit.Deferred}},
		{to: "dora@deleted.example", why: "in a recently deleted domain", want: kit.Fate{Outcome: kit.Deferred}},
		{to: "dora@foreign.example", why: "in a domain that was never hosted", want: kit.Fate{Outcome: kit.Rejected}},
	} {
		fates, err := r.Deliver(test.to)
		kit.Must(r.t, err)
		if got := fates[test.to]; got != test.want {
			r.t.Errorf("%s is %s: got %+v, want %+v", test.to, test.why, got, test.want)
		}
	}
}

// newRelayInSiteRoot returns a relay and its agent, without their configuration files. Neither has been started.
func newRelayInSiteRoot(t *testing.T) *mailRelay {
	postfixDir := filepath.Join(siteRoot, "postfix")
	agentDir := filepath.Join(siteRoot, "agent")
	kit.Must(t, os.MkdirAll(postfixDir, 0o755))
	kit.Must(t, os.MkdirAll(agentDir, 0o755))

	postfix := kit.NewPostfixIn(t, postfixDir, kit.Program(t, "postraft-proxymap"))
	agent := kit.NewAgent(t, kit.AgentConfig{Program: kit.Program(t, "postraft"), Name: "n1", Dir: agentDir})
	agent.Args = append(agent.Args, "--bootstrap-expect", "1", "--config", agent.Path("postraft.cf"))
	relay := &kit.Relay{Postfix: postfix, SMTP: "127.0.0.1:25"}
	relay.Attach(agent)
	agent.Env = append(agent.Env, "MAIL_CONFIG=/nonexistent") // Otherwise the agent also reads the default instance.
	kit.Must(t, os.WriteFile(agent.Secret, []byte(trust.NewSecret()), 0o600))
	return &mailRelay{Relay: relay, t: t}
}

// restoreSiteFiles copies a recording to siteRoot. Git keeps no modes, so it makes the agent's files with passwords private again.
func restoreSiteFiles(t *testing.T, recording string) {
	for _, name := range testkit.ListFiles(t, recording) {
		path := filepath.Join(siteRoot, name)
		kit.Must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		kit.WriteSettled(t, path, string(clitest.ReadFile(t, filepath.Join(recording, name))))
		mode := fs.FileMode(0o644)
		if strings.HasPrefix(name, "agent/data/") || strings.Contains(name, ".cf.postraft") {
			mode = 0o600
		}
		kit.Must(t, os.Chmod(path, mode))
	}
}

// compileLists runs postmap(1) on the watched file. A recording lacks the result, whose format depends on the host.
func (r *mailRelay) compileLists() {
	r.t.Helper()
	r.MustRun("postmap", "hash:"+r.File("lists"))
}
