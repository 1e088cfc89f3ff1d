package check_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/check"
	"postraft/proxy"
)

const checkoutMainCF = `compatibility_level = 9999
myhostname = mx.example.com
virtual_mailbox_domains = example.com
virtual_mailbox_maps = hash:/etc/postfix/test-mailboxes
virtual_transport = lmtp:unix:private/store
`

// A checkoutCase is the difference between a repository and a healthy one.
type checkoutCase struct {
	mainCF   string // TABLE stands for the path of the table on the relay
	masterCF string
	table    string
	want     string // the kinds of the problems, and then those of the untidy settings
	says     string // a part of the findings or the assumptions
}

// writeFiles writes files that are old enough for Postfix's programs to read them without waiting.
func writeFiles(t testing.TB, dir string, files texts) {
	t.Helper()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		setAge(t, filepath.Join(dir, name), time.Minute)
	}
}

func setAge(t testing.TB, path string, age time.Duration) {
	t.Helper()
	if err := os.Chtimes(path, time.Time{}, time.Now().Add(-age)); err != nil {
		t.Fatal(err)
	}
}

func auditDir(t testing.TB, dir string) (review api.Review, assumed []string) {
	t.Helper()
	site, err := check.OpenOffline(t.Context(), check.OfflineDirs{Config: dir})
	if err != nil {
		t.Fatal(err)
	}
	review, err = site.Audit(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return review, site.Assumed()
}

func kindsOf(review api.Review) string {
	var kinds []string
	for _, problem := range review.Problems {
		kinds = append(kinds, string(problem.Kind))
	}
	for _, remark := range review.Remarks.Faults() {
		kinds = append(kinds, "("+string(remark.Kind)+")")
	}
	return strings.Join(kinds, " ")
}

func runCheckouts(t *testing.T, cases []checkoutCase) {
	t.Parallel()
	for _, tc := range cases {
		dir := t.TempDir()
		writeFiles(t, dir, texts{
			"main.cf":        checkoutMainCF + strings.ReplaceAll(tc.mainCF, "TABLE", "/etc/postfix/test-table") + "\n",
			"master.cf":      masterCF + "proxymap unix - - n - - proxymap\nvirtual unix - n n - - virtual\n" + tc.masterCF + "\n",
			"test-mailboxes": "ann@example.com x\n",
			"test-table":     tc.table + "\n",
		})
		review, assumed := auditDir(t, dir)
		text := fmt.Sprint(review.Problems, review.Remarks, assumed)
		if kindsOf(review) != tc.want || !strings.Contains(text, tc.says) || review.Checked.NoOpenRelay && tc.want == "open-relay" {
			t.Errorf("%+v:\n%s", tc, text)
		}
	}
}

func TestOffline_OpenRelay(t *testing.T) {
	before := func(restrictions string) string {
		return "smtpd_relay_restrictions = " + restrictions + ", reject_unauth_destination"
	}
	const open, trustAll = "open-relay", " inet n - n - - smtpd -o mynetworks=0.0.0.0/0"
	runCheckouts(t, []checkoutCase{
		{mainCF: "mynetworks = 0.0.0.0/0", want: open},
		{mainCF: "mynetworks = [::]/0\ninet_protocols = all", want: open},
		{mainCF: "mynetworks = 0.0.0.0/0\nvirtual_alias_maps = mysql:TABLE", want: open},
		{mainCF: "mynetworks = cidr:TABLE", table: "127.0.0.0/8 OK\n0.0.0.0/0 REJECT", want: open, says: "test-table:2"},
		{mainCF: "relay_domains = static:all", want: open},
		{mainCF: "relay_domains = partner,org", want: open, says: "under .org"},
		{mainCF: "relay_domains = hash:TABLE", table: "co.uk OK", want: open, says: "test-table:1"},
		{masterCF: "submission" + trustAll, want: open, says: "submission/inet"},
		{mainCF: before("check_sender_access hash:TABLE"), table: "a.test REJECT\nb.test OK", want: open, says: "test-table:2"},
		{mainCF: before("reject_unlisted_sender, check_sender_access hash:TABLE"), table: "example.com OK", want: open},
		{mainCF: before("check_sender_access pcre:TABLE"), table: `/^[a-z]+@(one|two)\.test$/ OK`, want: open},
		{mainCF: before("check_sender_access inline:{b.test=OK}"), want: open},
		{mainCF: before("check_helo_access hash:TABLE"), table: "printer.test OK", want: open},
		{mainCF: before("check_recipient_access hash:TABLE"), table: "abuse@ OK", want: open},
		{mainCF: before("check_client_access hash:TABLE"), table: "unknown OK", want: open},

		{mainCF: "mynetworks = 23.0.0.0/8"},
		{mainCF: "relay_domains = lan example.org"},
		{mainCF: "mynetworks = 0.0.0.0/0\ninet_interfaces = loopback-only"},
		{mainCF: "mynetworks = 0.0.0.0/0\ndefault_transport = discard"},
		{masterCF: "127.0.0.1:10025" + trustAll},
		{masterCF: "10.0.0.1:2525" + trustAll},
		{masterCF: "2525" + trustAll + " -o smtpd_tls_security_level=encrypt -o smtpd_tls_req_ccert=yes"},
		{mainCF: "smtpd_recipient_restrictions = check_sender_access hash:TABLE", table: "b.test OK"},
		{mainCF: before("check_sender_access hash:TABLE"), table: "b.test permit_auth_destination"},
		{mainCF: before("check_sender_access hash:TABLE"), table: "# nocheck: open-relay\nb.test OK"},
		{mainCF: before("check_client_access hash:TABLE"), table: "partner.test OK\n192.0.2 OK"},
	})
}

func TestOffline_OpenRelayBehindPolicyService(t *testing.T) {
	const (
		policy      = "check_policy_service unix:private/policy"
		greylisting = "\nsmtpd_recipient_restrictions = " + policy
		senders     = "check_sender_access hash:TABLE, reject_unauth_destination"
		open        = "open-relay"
		warning     = "(open-relay)"
	)
	runCheckouts(t, []checkoutCase{
		{mainCF: "mynetworks = cidr:TABLE" + greylisting, table: "0.0.0.0/0 REJECT", want: open, says: policy},
		{mainCF: "smtpd_relay_restrictions = " + senders + greylisting, table: "b.test OK", want: open, says: "test-table:1"},
		{mainCF: "smtpd_relay_restrictions = " + policy + ", " + senders, table: "b.test OK", want: warning},
		{mainCF: "mynetworks = 0.0.0.0/0" + greylisting, want: warning, says: policy},
		{mainCF: "mynetworks = 0.0.0.0/0" + greylisting + ", check_sender_access hash:TABLE", table: "b.test OK", want: warning},
		{mainCF: greylisting},
	})
}

func TestOffline_NoMailFlows(t *testing.T) {
	const onlyOwn = "smtpd_recipient_restrictions = permit_mynetworks, reject\nmynetworks = 127.0.0.0/8"
	runCheckouts(t, []checkoutCase{
		{mainCF: "mynetworks = 127.0.0.0/8 192.0.2.5/24", want: "invalid-config", says: "192.0.2.0/24"},
		{mainCF: "content_filter = scanner:[127.0.0.1]:10024", want: "unknown-transport"},
		{mainCF: "relayhost = [smtp.example.org:587]", want: "invalid-next-hop"},
		{mainCF: "relay_domains = b.test\nrelay_transport = inside", want: "unknown-transport"},
		{mainCF: "relay_domains = /etc/postfix/test-missing", want: "missing-table"},
		{mainCF: "smtpd_sender_restrictions = check_sender_access hash:TABLE", table: "<> REJECT", want: "mail-lost"},
		{mainCF: "transport_maps = hash:TABLE", table: "example.com virtual:", want: "invalid-config"},
		{mainCF: "transport_maps = hash:TABLE", table: "example.com smpt:", want: "unknown-transport"},
		{mainCF: "virtual_alias_maps = pcre:TABLE", table: `/@example\.com$/ all@far.test`, want: "mail-diverted"},
		{mainCF: onlyOwn, want: "mail-lost"},

		{mainCF: onlyOwn + " 192.0.2.1"},
		{mainCF: "smtpd_relay_restrictions = reject_unauth_destination"},
		{mainCF: "default_transport = error:no outgoing mail"},
		{mainCF: "transport_maps = hash:TABLE", table: "example.com retry:maintenance"},
		{mainCF: "virtual_alias_maps = pcre:TABLE", table: `/^ann@/ ann@far.test`},
		{mainCF: "smtpd_client_restrictions = cidr:TABLE", table: "192.0.2.1 OK\n0.0.0.0/0 REJECT"},
	})
}

func TestOffline_Settings(t *testing.T) {
	const untidy = "(ineffective-setting)"
	runCheckouts(t, []checkoutCase{
		{mainCF: "virtual_alias_map = hash:TABLE", want: untidy, says: "did you mean virtual_alias_maps?"},
		{masterCF: "2525 inet n - n - - smtpd -o { content_fliter = }", want: untidy, says: "master.cf:"},
		{mainCF: "smtpd_banner = $myhostname\n relayhost = [b.test]", want: untidy, says: "start a line with relayhost"},
		{mainCF: "mynetworks = 127.0.0.0/8 ::1/128", want: "invalid-config", says: "[::1]/128"},
		{mainCF: "mynetworks = 127.0.0.0/8 # ours", want: untidy, says: "a line of its own"},
		{mainCF: "mydestination = $myhostnam", want: untidy, says: "did you mean $myhostname?"},
		{mainCF: "smtpd_milters = inet:localhost:1 localhost:2", want: "invalid-config", says: "localhost:2"},
		{mainCF: "always_bcc = archive@example.com", want: "unknown-recipient"},
		{masterCF: "2525 inet n - n smtpd", want: "invalid-config", says: "master.cf:18:"},
		{mainCF: "virtual_alias_maps = hash:TABLE", table: "a@example.com: ann@example.com", want: "ineffective-key"},
		{mainCF: "virtual_alias_maps = hash:TABLE", table: "a@example.com,b@example.com ann@example.com", want: "ineffective-key"},
		{mainCF: "virtual_alias_maps = hash:TABLE", table: "a@@example.com ann@example.com", want: "ineffective-key"},
		{mainCF: "virtual_alias_maps = hash:TABLE", table: "a@example.com ann@example.com # Ann", want: "unknown-recipient"},
		{mainCF: "biff = no\nbiff = yes", want: untidy, says: "main.cf:7"},
		{mainCF: "smtpd_helo_restrictions = permit, reject_invalid_helo_hostname", want: untidy, says: "main.cf:6"},
		{mainCF: "mydestination = example.com", want: "domain-class-conflict", says: "main.cf:3"},
		{mainCF: "smtp_generic_maps = hash:TABLE", table: "root a@b.test, c@b.test", want: "invalid-value"},
		{mainCF: "mynetworks = hash:TABLE", table: "192.0.2.0/24 OK", want: "ineffective-key"},
		{mainCF: "relay_domains = hash:TABLE", table: "@b.test OK", want: "ineffective-key"},
		{mainCF: "smtpd_helo_restrictions = hash:TABLE, check_client_access hash:TABLE", table: "10.0.0.0/8 REJECT", want: "ineffective-key"},
		{mainCF: "smtpd_helo_restrictions = hash:TABLE", table: "bot@b.test REJECT"},

		{mainCF: "my_host = [b.test]\nrelayhost = $my_host\nmailman_time_limit = 1h\nsmtpd_restriction_classes = staff\nstaff = permit"},
		{mainCF: "smtpd_helo_restrictions = warn_if_reject reject, permit"},
		{mainCF: "relay_domains = $mydestination"},
		{mainCF: `mailbox_command = procmail -a "$EXTENSION"`},
		{mainCF: "smtp_generic_maps = inline:{ { relayhost = a@b.test } }\ndebugger_command = PATH=/bin gdb"},
		{mainCF: "virtual_maps = hash:TABLE\nalias_database = hash:TABLE", table: "abuse: ann@example.com"},
	})
}

func TestOffline_Checkout(t *testing.T) {
	const aliases = "virtual_alias_maps = hash:TABLE"
	runCheckouts(t, []checkoutCase{
		{says: "is a checkout"},
		{mainCF: "myorigin = /etc/mailname", says: "/etc/mailname"},
		{mainCF: aliases, table: "boss@example.com relayonly@localhost", says: "user accounts"},
		{mainCF: aliases, table: "$ANSIBLE_VAULT;1.1;AES256\n6162", says: "test-table"},
		{mainCF: "smtp_sasl_auth_enable = yes\nsmtp_sasl_password_maps = hash:/etc/postfix/test-secret", says: "test-secret"},
		{mainCF: "transport_maps = cdb:/var/lib/test-lists/transport", says: "test-lists"},
		{mainCF: aliases + " ldap:/etc/postfix/test-ldap.cf", table: "a@example.com b@example.com", says: "test-ldap.cf"},
		{mainCF: aliases + " hash:/etc/postfix/test-missing", table: "a@example.com ann@example.com", want: "missing-table"},
		{mainCF: "transport_maps = hsah:TABLE", want: "unusable-table"},
	})
}

func TestOffline_SyntaxErrors(t *testing.T) {
	for text, line := range map[string]int{
		"# Ours\rbiff = no\r": 1, "biff = no\nbiff\n": 2, "\ufeffbiff = no\n": 1, "\xff\xfeb\x00=\x00": 1, "b\x00=\x00": 1,
	} {
		dir := t.TempDir()
		writeFiles(t, dir, texts{"main.cf": text})
		_, err := check.OpenOffline(t.Context(), check.OfflineDirs{Config: dir})
		if !api.HasKind(err, api.Config) || api.Classify(err).Review.Problems[0].Line != line {
			t.Errorf("%q: got %v, want an error in line %d", text, err, line)
		}
	}
}

// TestOffline_Host ensures that on a host the databases are compared with their text, and accounts come from the name service switch.
func TestOffline_Host(t *testing.T) {
	if _, err := os.Stat(proxy.PostfixCommand("postalias")); err != nil {
		t.Skip("needs Postfix")
	}
	dir := t.TempDir()
	const getent = "#!/bin/sh\n[ \"$2\" = directoryuser ] || exit 2\necho directoryuser:x:7:7::/nonexistent:/bin/sh\n"
	if err := os.WriteFile(dir+"/getent", []byte(getent), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	table := "hash:" + dir + "/aliases"
	writeFiles(t, dir, texts{"main.cf": "myhostname = mx.example.com\nqueue_directory = " + dir + "\nalias_maps = " + table +
		"\ncompatibility_level = 3.6\n"})
	expect := func(aliases, want string) {
		t.Helper()
		writeFiles(t, dir, texts{"aliases": aliases})
		review, _ := auditDir(t, dir)
		if kindsOf(review) != want || want != "" && !strings.Contains(fmt.Sprint(review), "postalias "+table) {
			t.Errorf("%q: got %+v, want %s", aliases, review, want)
		}
	}

	expect("info: directoryuser\n", "stale-database")
	if stderr, err := proxy.RunPostfix(t.Context(), dir, "postalias", nil, nil, table); err != nil {
		t.Fatal(err, stderr)
	}
	expect("info: directoryuser\n", "")
	setAge(t, dir+"/aliases.db", time.Hour)
	expect("# A comment.\ninfo: directoryuser\n", "(stale-database)")
	expect("info: nosuchuser\n", "stale-database unknown-recipient")

	writeFiles(t, dir, texts{"main.cf": "queue_directory = " + dir + "\nalias_maps =\ncompatibility_level = 3.6\nmyorigin = /nonexistent\n"})
	if review, _ := auditDir(t, dir); kindsOf(review) != "invalid-config" {
		t.Errorf("without the file in myorigin: %+v", review)
	}
}

// BenchmarkOffline_Scaling reports how much more CPU time a check needs for ten times the aliases and domains. Use -benchtime 1x.
func BenchmarkOffline_Scaling(b *testing.B) {
	for name, list := range map[string]string{"table": "texthash:/etc/postfix/test-domains", "file": "/etc/postfix/test-list"} {
		b.Run(name, func(b *testing.B) {
			cost := func(domains int) float64 {
				files := texts{"main.cf": checkoutMainCF + "virtual_alias_maps = hash:/etc/postfix/test-aliases\nvirtual_mailbox_domains = " + list}
				maps.Copy(files, numberedTables(domains))
				dir := b.TempDir()
				writeFiles(b, dir, files)
				start := cpuSeconds(b)
				if review, _ := auditDir(b, dir); len(review.Problems) > 0 {
					b.Fatal(review.Problems[0])
				}
				return cpuSeconds(b) - start
			}
			small := cost(500)
			large := cost(5000)
			b.ReportMetric(large, "cpu-s")
			b.ReportMetric(large/small, "ratio")
		})
	}
}

// numberedTables returns the tables for some domains, with 40 aliases and mailboxes in each.
func numberedTables(domains int) texts {
	var list, aliases, mailboxes strings.Builder
	for domain := range domains {
		fmt.Fprintf(&list, "d%d.example\n", domain)
		for user := range 40 {
			fmt.Fprintf(&aliases, "a%d@d%d.example u%[1]d@d%[2]d.example\n", user, domain)
			fmt.Fprintf(&mailboxes, "u%d@d%d.example x\n", user, domain)
		}
	}
	return texts{
		"test-list":      list.String(),
		"test-domains":   strings.ReplaceAll(list.String(), "\n", " OK\n"),
		"test-aliases":   aliases.String(),
		"test-mailboxes": mailboxes.String(),
	}
}

func cpuSeconds(b *testing.B) float64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}
