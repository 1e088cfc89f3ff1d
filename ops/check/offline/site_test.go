package offline_test

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/check/internal/checktest"
	"postraft/ops/check/offline"
	"postraft/proxy/postcmd"
)

func TestOffline_Checkout(t *testing.T) {
	const aliases = "virtual_alias_maps = hash:TABLE"
	checktest.RunCheckouts(t, []checktest.CheckoutCase{
		{Says: "is a checkout"},
		{MainCF: "myorigin = /etc/mailname", Says: "/etc/mailname"},
		{MainCF: aliases, Table: "boss@example.com relayonly@localhost", Says: "user accounts"},
		{MainCF: aliases, Table: "$ANSIBLE_VAULT;1.1;AES256\n6162", Says: "test-table"},
		{MainCF: "smtp_sasl_auth_enable = yes\nsmtp_sasl_password_maps = hash:/etc/postfix/test-secret", Says: "test-secret"},
		{MainCF: "transport_maps = cdb:/var/lib/test-lists/transport", Says: "test-lists"},
		{MainCF: aliases + " ldap:/etc/postfix/test-ldap.cf", Table: "a@example.com b@example.com", Says: "test-ldap.cf"},
		{MainCF: aliases + " hash:/etc/postfix/test-missing", Table: "a@example.com ann@example.com", Want: "missing-table"},
		{MainCF: "transport_maps = hsah:TABLE", Want: "unusable-table"},
	})
}

// TestOffline_OriginalName ensures that a file stands for the table that a migration has named after it, as it does for an apply.
func TestOffline_OriginalName(t *testing.T) {
	for _, table := range []string{"clients", "clients.cidr"} {
		config, tables := t.TempDir(), t.TempDir()
		checktest.WriteFiles(t, config, checktest.Texts{"main.cf": "smtpd_client_restrictions = check_client_access proxy:raft:" + table + "\n"})
		checktest.WriteFiles(t, tables, checktest.Texts{"clients.cidr": "192.0.2.0/24 REJECT\n"})
		site, err := offline.Open(t.Context(), offline.Dirs{Config: config, Tables: tables})
		if err != nil {
			t.Fatal(err)
		}
		review, err := site.Audit(t.Context(), nil)
		if err != nil || strings.Contains(checktest.KindsOf(review), "missing-table") {
			t.Errorf("%s: %v: %+v", table, err, review)
		}
	}
}

func TestOffline_SyntaxErrors(t *testing.T) {
	for text, line := range map[string]int{
		"# Ours\rbiff = no\r": 1, "biff = no\nbiff\n": 2, "\ufeffbiff = no\n": 1, "\xff\xfeb\x00=\x00": 1, "b\x00=\x00": 1,
	} {
		dir := t.TempDir()
		checktest.WriteFiles(t, dir, checktest.Texts{"main.cf": text})
		_, err := offline.Open(t.Context(), offline.Dirs{Config: dir})
		if !api.HasKind(err, api.Config) || api.Classify(err).Review.Problems[0].Line != line {
			t.Errorf("%q: got %v, want an error in line %d", text, err, line)
		}
	}
}

// TestOffline_Host ensures that on a host the databases are compared with their text, and accounts come from the name service switch.
func TestOffline_Host(t *testing.T) {
	if _, err := os.Stat(postcmd.PostfixCommand("postalias")); err != nil {
		t.Skip("needs Postfix")
	}
	dir := t.TempDir()
	const getent = "#!/bin/sh\n[ \"$2\" = directoryuser ] || exit 2\necho directoryuser:x:7:7::/nonexistent:/bin/sh\n"
	if err := os.WriteFile(dir+"/getent", []byte(getent), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	table := "hash:" + dir + "/aliases"
	checktest.WriteFiles(t, dir, checktest.Texts{"main.cf": "myhostname = mx.example.com\nqueue_directory = " + dir + "\nalias_maps = " + table +
		"\ncompatibility_level = 3.6\n"})
	expect := func(aliases, want string) {
		t.Helper()
		checktest.WriteFiles(t, dir, checktest.Texts{"aliases": aliases})
		review, _ := checktest.AuditDir(t, dir)
		if checktest.KindsOf(review) != want || want != "" && !strings.Contains(fmt.Sprint(review), "postalias "+table) {
			t.Errorf("%q: got %+v, want %s", aliases, review, want)
		}
	}

	expect("info: directoryuser\n", "stale-database")
	if stderr, err := postcmd.RunPostfix(t.Context(), dir, "postalias", nil, nil, table); err != nil {
		t.Fatal(err, stderr)
	}
	expect("info: directoryuser\n", "")
	checktest.SetAge(t, dir+"/aliases.db", time.Hour)
	expect("# A comment.\ninfo: directoryuser\n", "(stale-database)")
	expect("info: nosuchuser\n", "stale-database unknown-recipient")

	mainCF := "queue_directory = " + dir + "\nalias_maps =\ncompatibility_level = 3.6\nmyorigin = /nonexistent\n"
	checktest.WriteFiles(t, dir, checktest.Texts{"main.cf": mainCF})
	if review, _ := checktest.AuditDir(t, dir); checktest.KindsOf(review) != "invalid-config" {
		t.Errorf("without the file in myorigin: %+v", review)
	}
}

// TestOffline_SNITable ensures that a forgotten "postmap -F" is a problem, that a table which cannot be compared is only a remark, and
// that no report has a private key.
func TestOffline_SNITable(t *testing.T) {
	if _, err := os.Stat(postcmd.PostfixCommand("postmap")); err != nil {
		t.Skip("needs Postfix")
	}
	dir := t.TempDir()
	table := "hash:" + dir + "/sni"
	checktest.WriteFiles(t, dir, checktest.Texts{
		"main.cf": "myhostname = mx.example.com\nqueue_directory = " + dir + "\nalias_maps =\ncompatibility_level = 3.6\n" +
			"smtpd_tls_security_level = may\ntls_server_sni_maps = " + table + "\n",
		"chain": "secret\n",
	})
	expect := func(text, want string) {
		t.Helper()
		checktest.WriteFiles(t, dir, checktest.Texts{"sni": text})
		review, _ := checktest.AuditDir(t, dir)
		if checktest.KindsOf(review) != want || strings.Contains(fmt.Sprint(review), "secret") {
			t.Errorf("%q: got %+v, want %s", text, review, want)
		}
	}

	first := "a.example.com " + dir + "/chain\n"
	expect(first, "stale-database")
	if stderr, err := postcmd.RunPostfix(t.Context(), dir, "postmap", nil, nil, "-F", table); err != nil {
		t.Fatal(err, stderr)
	}
	checktest.SetAge(t, dir+"/sni.db", time.Hour)
	expect(first, "")
	expect(first+"b.example.com "+dir+"/chain\n", "stale-database")
	expect(first+"b.example.com "+dir+"/missing\n", "(stale-database)")

	// The time of a certificate that cannot be seen is unknown, so it may have been renewed.
	checktest.WriteFiles(t, dir, checktest.Texts{"sni": "a.example.com " + dir + "/missing\n"})
	checktest.SetAge(t, dir+"/sni", 2*time.Hour)
	review, assumed := checktest.AuditDir(t, dir)
	if len(review.Problems)+len(review.Remarks.Faults()) > 0 || !strings.Contains(fmt.Sprint(assumed), "not checked: "+dir+"/sni") {
		t.Errorf("without the certificate: got %+v, and the assumptions %q", review, assumed)
	}
}

// BenchmarkOffline_Scaling reports how much more CPU time a check needs for ten times the aliases and domains. Use -benchtime 1x.
func BenchmarkOffline_Scaling(b *testing.B) {
	for name, list := range map[string]string{"table": "texthash:/etc/postfix/test-domains", "file": "/etc/postfix/test-list"} {
		b.Run(name, func(b *testing.B) {
			cost := func(domains int) float64 {
				added := "virtual_alias_maps = hash:/etc/postfix/test-aliases\nvirtual_mailbox_domains = " + list
				files := checktest.Texts{"main.cf": checktest.CheckoutMainCF + added}
				maps.Copy(files, numberedTables(domains))
				dir := b.TempDir()
				checktest.WriteFiles(b, dir, files)
				start := cpuSeconds(b)
				if review, _ := checktest.AuditDir(b, dir); len(review.Problems) > 0 {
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
func numberedTables(domains int) checktest.Texts {
	var list, aliases, mailboxes strings.Builder
	for domain := range domains {
		fmt.Fprintf(&list, "d%d.example\n", domain)
		for user := range 40 {
			fmt.Fprintf(&aliases, "a%d@d%d.example u%[1]d@d%[2]d.example\n", user, domain)
			fmt.Fprintf(&mailboxes, "u%d@d%d.example x\n", user, domain)
		}
	}
	return checktest.Texts{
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
