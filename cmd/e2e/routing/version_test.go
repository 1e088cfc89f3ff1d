package routing

import (
	"cmp"
	"os"
	"strings"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/proxy/postcmd"
)

// versionSite is the start of main.cf in each versionCase.
const versionSite = `
mydestination =
relay_domains = corp.test
relay_recipient_maps = proxy:raft:people
relay_transport = relay:[127.0.0.1]:2526
`

// A versionCase is a configuration that Postfix treats differently from some version on.
type versionCase struct {
	name   string
	since  int    // the minor version of Postfix 3
	mainCF string // follows versionSite
	option string // of smtpd(8) in master.cf; proxy_read_maps does not approve its tables
	hash   string // the text of hash:{dir}/etc/table

	// The following fields hold from that version on.
	replies map[string]string // the start of Postfix's reply, for each user of corp.test
	problem string            // a part of the report of "postraft check"; empty if it finds nothing
	refused string            // an alias table in which a member that does not exist must be refused
}

// versionCases use the raft tables that TestRoute_NewerVersions creates.
var versionCases = []versionCase{
	{
		name:    "removed restrictions in a table",
		since:   9,
		mainCF:  "smtpd_recipient_restrictions = check_recipient_access proxy:raft:removed\n",
		replies: map[string]string{"ann": "451 4.3.5", "bob": "451 4.3.5", "cy": "451 4.3.5", "dan": "250"},
		problem: "reject_maps_rbl, which was removed",
	},
	{
		name:    "removed restriction in main.cf",
		since:   9,
		mainCF:  "smtpd_relay_restrictions = warn_if_reject reject_maps_rbl, check_relay_domains\n",
		replies: map[string]string{"ann": "451 4.3.5"},
		problem: "check_relay_domains in smtpd_relay_restrictions was removed",
	},
	{
		name:    "removed restriction before there is a recipient",
		since:   9,
		mainCF:  "smtpd_delay_reject = no\nsmtpd_client_restrictions = check_relay_domains\n",
		replies: map[string]string{"ann": "250"},
		problem: "check_relay_domains",
	},
	{
		name:  "debug tables",
		since: 11,
		mainCF: "virtual_alias_maps = debug:proxy:raft:aliases, debug:unionmap:{debug:hash:{dir}/etc/table}\n" +
			"proxy_read_maps = proxy:raft:people proxy:raft:aliases $local_recipient_maps\n",
		hash:    "sales@corp.test cy@corp.test\n",
		replies: map[string]string{"team": "250", "sales": "250", "typo": "550"},
		refused: "aliases",
	},
	{
		name:    "debug table behind proxy",
		since:   11,
		mainCF:  "virtual_alias_maps = proxy:debug:hash:{dir}/etc/table\n",
		hash:    "sales@corp.test cy@corp.test\n",
		replies: map[string]string{"sales": "250", "typo": "550"},
	},
	{
		name:    "key that the stock proxymap folds",
		since:   11,
		mainCF:  "virtual_alias_maps = proxy:hash:{dir}/etc/table\ncanonical_maps = inline:{dan@corp.test=JÖRG@corp.test}\n",
		hash:    "jörg@corp.test cy@corp.test\nsales@corp.test BOB@corp.test\nbob@corp.test ann@corp.test\n",
		replies: map[string]string{"dan": "250", "Sales": "250"},
	},
	{
		name:    "debug table that is not approved",
		since:   11,
		mainCF:  "virtual_alias_maps = debug:proxy:raft:aliases\n",
		replies: map[string]string{"ann": "451 4.3.0"},
		problem: "add proxy:raft:aliases to proxy_read_maps",
	},
	{
		name:    "unapproved table",
		since:   11,
		option:  "smtpd_recipient_restrictions=check_recipient_access,inline:{ann@corp.test=OK},proxy:unix:group.byname",
		replies: map[string]string{"ann": "250", "bob": "451 4.3.5"},
		problem: "is not approved",
	},
	{
		name:  "redirected table",
		since: 11,
		mainCF: "non_bdb_migration_level = enable-redirect\ndefault_database_type = lmdb\n" +
			"transport_maps = hash:{dir}/etc/table\nvirtual_alias_maps = proxy:raft:aliases\n",
		hash:    "bob@corp.test error:5.1.6 gone\n",
		replies: map[string]string{"ann": "250", "bob": "550 5.1.6"},
		problem: "team@corp.test leads to bob@corp.test, whose mail does not arrive",
		refused: "aliases",
	},
	{
		name:  "table with a custom redirection",
		since: 11,
		mainCF: "non_bdb_migration_level = enable-redirect\nnon_bdb_custom_mapping = inline:{hash=lmdb}\n" +
			"default_database_type = cdb\ntransport_maps = hash:{dir}/etc/table\n",
		hash:    "bob@corp.test error:5.1.6 gone\n",
		replies: map[string]string{"ann": "250", "bob": "550 5.1.6"},
	},
	{
		name:    "redirection to Berkeley DB",
		since:   11,
		mainCF:  "non_bdb_migration_level = enable-redirect\ndefault_database_type = hash\ntransport_maps = hash:{dir}/etc/table\n",
		replies: map[string]string{"ann": "451 4.3.0"},
		problem: "cannot be redirected",
	},
	{
		name:    "reject filter",
		since:   11,
		mainCF:  "smtpd_reject_filter_maps = proxy:raft:filter\nsmtpd_reject_footer = \\c, sorry\n",
		replies: map[string]string{"ann": "250", "later": "450 4.2.0 Not now, sorry", "plain": "554 No", "ok": "550", "mixed": "550"},
	},
	{
		name:    "reject filter with soft_bounce",
		since:   11,
		mainCF:  "smtpd_reject_filter_maps = proxy:raft:filter\nsoft_bounce = yes\n",
		replies: map[string]string{"plain": "454 No", "typo": "450 4.1.1"},
	},
	{
		name:    "reject filter that is missing",
		since:   11,
		mainCF:  "smtpd_reject_filter_maps = proxy:raft:missing\n",
		replies: map[string]string{"ann": "250", "later": "550"},
		problem: "does not exist",
	},
}

// TestRoute_NewerVersions ensures that route and check follow what has changed in Postfix since 3.9. A version that
// lacks one of the later changes must still do what route predicts. "make postfix-versions" runs this test with newer
// versions than that of the system.
func TestRoute_NewerVersions(t *testing.T) {
	t.Parallel()
	version := installedVersion(t)
	if !postcmd.AtLeast(version, 3, 9) {
		return
	}

	l := newLab(t)
	l.raftTable("people", "hash", "ann@corp.test OK\nbob@corp.test OK\ncy@corp.test OK\ndan@corp.test OK\n")
	l.raftTable("aliases", "hash", "team@corp.test ann@corp.test, bob@corp.test\n")
	l.raftTable("removed", "hash",
		"ann@corp.test check_relay_domains\nbob@corp.test permit_naked_ip_address\ncy@corp.test reject_maps_rbl\n")
	l.raftTable("filter", "regexp",
		"/^550 5.1.1 <later@/ 450 4.2.0 Not now\n/<plain@/ 554 No\n/<ok@/ 250 2.0.0 Ok\n/<mixed@/ 450 5.2.0 Not now\n")

	for _, tc := range versionCases {
		tc.start(l)
		applies := postcmd.AtLeast(version, 3, tc.since)
		tc.compare(l, applies)
		if applies {
			tc.checkProblems(l)
		}
		if t.Failed() {
			l.dump()
			t.Fatalf("Postfix %s with the %s", version, tc.name)
		}
	}
}

// TestRoute_FreshConfiguration ensures that route expands $config_directory correctly right after main.cf has changed.
// The postconf(1) of Postfix 3.10 and 3.11 does not.
func TestRoute_FreshConfiguration(t *testing.T) {
	t.Parallel()
	if !postcmd.AtLeast(installedVersion(t), 3, 10) {
		return
	}
	l := newLab(t)
	l.write("domains", "corp.test\n")
	l.configure("relay_domains = $config_directory/domains\n", "smtp inet n - n - - smtpd\n")
	now := time.Now()
	kit.Must(t, os.Chtimes(l.Path("etc/main.cf"), now, now))

	out, status := l.Agent.Command("", "route", "ann@corp.test")
	if status != 0 {
		t.Errorf("route: exit code %d:\n%s", status, out)
	}
}

// installedVersion returns the version of the system's Postfix.
func installedVersion(t *testing.T) string {
	kit.NeedPostfix(t)
	defaults, err := postcmd.Postconf(t.Context(), "", "-d", "mail_version")
	kit.Must(t, err)
	return defaults["mail_version"]
}

// start starts Postfix with the configuration of the case.
func (tc versionCase) start(l *lab) {
	l.reset()
	for _, database := range []string{"etc/table.db", "etc/table.lmdb"} {
		kit.Must(l.t, os.RemoveAll(l.Path(database)))
	}
	l.configure(versionSite+tc.mainCF, "smtp inet n - n - - smtpd -o "+cmp.Or(tc.option, "syslog_name=lab")+"\n")
	if tc.hash != "" {
		l.compile("postmap", "hash", "table", tc.hash)
	}
	l.startPostfix()
}

// compare sends the messages of the case. Where the version has the change, it also checks that the case shows it.
func (tc versionCase) compare(l *lab, applies bool) {
	c := newComparison(l, make(map[string]int))
	for user, want := range tc.replies {
		q := newQuestion(user+"@corp.test", "sam@sender.test", outsideClient)
		c.ask(q)
		if !applies {
			continue
		}
		result, err := l.client.Route(l.t.Context(), q.Mail)
		kit.Must(l.t, err)
		if !strings.HasPrefix(result.Reply, want) || result.Outcome != result.Result {
			l.t.Errorf("want the certain reply %s for %s", want, l.explain(q))
		}
	}
	c.finish()
}

// checkProblems checks the audit of the site, and the review of a harmful change.
func (tc versionCase) checkProblems(l *lab) {
	out, status := l.Agent.Command("", "check")
	if (status == 0) != (tc.problem == "") || !strings.Contains(out, tc.problem) {
		l.t.Errorf("check: exit code %d, want a report with %q:\n%s", status, tc.problem, out)
	}
	if tc.refused == "" {
		return
	}

	out, status = l.Agent.Command("", "table", "set", tc.refused, "--on-problem", "refuse")
	if status != 0 {
		l.t.Fatalf("table set: %s", out)
	}
	const dataError = 65
	out, status = l.Agent.Command("", "put", tc.refused, "new@corp.test", "nobody@corp.test")
	if status != dataError {
		l.t.Errorf("put of an alias for an unknown recipient: exit code %d:\n%s", status, out)
	}
}
