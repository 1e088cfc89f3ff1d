package source

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest/servertest"
	"postraft/ops/source/internal/conn"
)

// slapdConfig has slapd's usual limit of 500 entries, but not for the users small and paged. Only users can read sn.
const slapdConfig = `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/dyngroup.schema
attributetype (1.1.1 NAME 'maildrop' SUP mail)
attributetype (1.1.3 NAME 'mailAlias' EQUALITY caseIgnoreMatch SUBSTR caseIgnoreSubstringsMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.15)
attributetype (1.1.4 NAME 'forward' EQUALITY caseIgnoreMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.15)
attributetype (1.1.5 NAME 'searchOnly' EQUALITY caseIgnoreMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.15)
attributetype (1.1.2 NAME 'whole' EQUALITY caseIgnoreMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.15)
modulepath /usr/lib/ldap
moduleload back_mdb
allow bind_v2 bind_anon_dn
TLSCACertificateFile <ca>
TLSCertificateFile <cert>
TLSCertificateKeyFile <key>
TLSVerifyClient <verify>
database mdb
suffix o=x
directory <dir>
dbnosync
index objectClass eq
index ou,mailAlias eq
limits dn.exact=cn=small,o=x size=300 size.prtotal=disabled
limits dn.exact=cn=paged,o=x size=1100
limits dn.exact=cn=capped,o=x size=300 size.pr=90 size.prtotal=unlimited
access to attrs=sn by users read
access to attrs=searchOnly by * search
access to * by * read
`

// slapdEntries returns an LDIF, and the keys of the entries under cn=many.
func slapdEntries() (ldif string, many []string) {
	var b strings.Builder
	b.WriteString("dn: o=x\nobjectClass: organization\n\n")
	entry := func(dn, class string, lines ...string) {
		fmt.Fprintf(&b, "dn: %s,o=x\nobjectClass: extensibleObject\nobjectClass: %s\n%s\n\n", dn, class, strings.Join(lines, "\n"))
	}
	for _, name := range []string{"reader", "small", "paged", "capped", "few", "many", "far"} {
		entry("cn="+name, "device", "userPassword: secret")
	}
	entry("cn=a,cn=few", "device", "mail: a@x", "maildrop: old@y", "sn: new@y", "l: (a*)", "st: one", "st;lang-de: eins",
		"ou: a@x", "ou;lang-de: A@x", "ou;lang-fr: b@x", "userPassword:: YQBi")
	entry("cn=b,cn=a,cn=few", "device", "mail: b@x", "maildrop: b1@y")
	entry("cn=b,cn=few", "device", "mail: b@x", "maildrop: b2@y")
	entry("cn=100%", "device", "mail: c@x", "maildrop: c@y")
	entry("cn=alias,cn=few", "alias", "aliasedObjectName: cn=100%,o=x")
	entry("cn=a,cn=far", "device", "mail: a@x", "maildrop: near@y")
	entry("cn=referral,cn=far", "referral", "ref: ldap://<address>/cn=few,o=x")
	for i := range 1200 {
		first, second := fmt.Sprintf("u%d", i), fmt.Sprintf("%c%d@z", []rune("aAé*(z")[i%6], i/12)
		entry("cn="+first+",cn=many", "device", "ou: "+first, "ou: "+second, "whole: "+first, "l: same", "maildrop: "+first)
		if i%7 == 0 {
			many = append(many, first, strings.ToLower(second))
		}
	}
	return b.String(), many
}

// serveLDIF starts a server with slapdConfig, and returns what fills in its addresses and files.
// verify is its TLSVerifyClient.
func serveLDIF(t *testing.T, ldif, verify string, edit func(*x509.Certificate)) *strings.Replacer {
	t.Helper()
	types, _ := exec.Command("/usr/sbin/postconf", "-m").Output()
	if !strings.Contains(string(types), "ldap") {
		t.Skip("there is no Postfix with ldap")
	}
	dir := t.TempDir()
	ldapi := "ldapi://" + url.PathEscape(dir+"/s")
	ldaps := "ldaps://" + testkit.FreePort(t)
	slapd := servertest.NewSlapd(t, servertest.Config{Dir: dir}, ldapi, ldaps)

	own, other := testkit.NewCA(t).Issue("server", edit), testkit.NewCA(t).Issue("other", edit)
	fill := strings.NewReplacer("<dir>", dir, "<address>", slapd.Address, "<port>", slapd.Port(), "<ldaps>", ldaps,
		"<ldapi>", ldapi, "<verify>", verify,
		"<ca>", own.CA, "<cadir>", filepath.Dir(own.CA), "<cert>", own.Cert, "<key>", own.Key, "<otherca>", other.CA)
	writeSettled(t, filepath.Join(dir, "main.cf"), "compatibility_level = 3.6\n")
	slapd.Load(fill.Replace(slapdConfig), fill.Replace(ldif))
	slapd.Start()
	return fill
}

// writeSettled writes a file with an old date. Postfix waits before it uses a new file.
func writeSettled(t *testing.T, path, text string) {
	t.Helper()
	old := time.Now().Add(-time.Hour)
	if err := errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Chtimes(path, old, old)); err != nil {
		t.Fatal(err)
	}
}

const simpleLDAP = "server_host = <address>\nversion = 3\nsearch_base = cn=few,o=x\nbind_dn = cn=reader,o=x\n" +
	"bind_pw = secret\nquery_filter = (mail=%s)\ndump_filter = (mail=*)\nkey_attribute = mail\n"

// An ldapCase has lines that are added to simpleLDAP.
type ldapCase struct {
	settings string
	refusal  string // part of the source's error; empty if the source must have the answers of Postfix
	defers   bool   // Postfix has an error too
}

// compare gives the same file to a source and to postmap, and returns how many entries the source has.
func (c ldapCase) compare(t *testing.T, fill *strings.Replacer, keys ...string) int {
	t.Helper()
	path := filepath.Join(t.TempDir(), "ldap.cf")
	writeSettled(t, path, fill.Replace(simpleLDAP+c.settings+"\n"))
	content, err := Source{kind: "ldap", what: path}.Read(t.Context(), dict.TypeHash, new(atomic.Int64), nil)
	if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
		t.Errorf("%q: error %v, want %q", c.settings, err, c.refusal)
		return 0
	}
	if err != nil && !c.defers {
		return 0
	}
	var said strings.Builder
	cmd := exec.Command("/usr/sbin/postmap", "-c", fill.Replace("<dir>"), "-q", "-", "ldap:"+path)
	cmd.Stdin, cmd.Stderr = strings.NewReader(strings.Join(keys, "\n")+"\n"), &said
	out, failed := cmd.Output()
	if (failed != nil) != c.defers || c.defers && !strings.Contains(said.String(), "query error") {
		t.Errorf("%q: postmap: %v: %s", c.settings, failed, &said)
	}
	if c.defers {
		return 0
	}
	got, want := map[string]string{}, map[string]string{}
	for key, value := range content.All() {
		got[string(key)] = string(value)
	}
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "\t")
		want[key] = value
	}
	for _, key := range keys {
		if got[key] != want[key] {
			t.Errorf("%q: %s is %q, and %q in Postfix", c.settings, key, got[key], want[key])
		}
	}
	return len(got)
}

// TestLDAP_Parameters ensures that with each parameter of ldap_table(5) a source has the answers of Postfix, or says why not.
func TestLDAP_Parameters(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	ldif, _ := slapdEntries()
	fill := serveLDIF(t, ldif, "never", func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)} })
	const (
		both     = "\nresult_attribute = maildrop, SN"
		verified = "server_host = <ldaps>\ntls_require_cert = yes\n"
		sasl     = "sasl_mechs = EXTERNAL\nsasl_realm = x\nsasl_authz_id = u:x\nsasl_minssf = 1"
	)
	filter := func(text string) string {
		return "query_filter = " + text + "\ndump_filter = " + strings.ReplaceAll(text, "%s", "*")
	}
	for _, settings := range []string{
		"server_host = <ldapi>", "server_host = <ldapi>/", "server_host = <ldapi>none, LDAP://<address>/",
		"server_host = 127.0.0.1\nserver_port = <port>", "timeout = 30", "version = 2", "debuglevel = 1",
		"search_base = cn=100%%,o=x", "scope = one", "scope = ONE", "scope = subtree", "scope = base\nsearch_base = cn=a,cn=few,o=x",
		filter("mail=%s"), filter("(&\n  (mail=%s)\n  (! (cn=b))\n  )"), filter(`(&(mail=%s)(l=\(a\*\)))`),
		filter("ou=%s") + "\nkey_attribute = ou",
		"result_format = %u for %S", "result_filter = [%d]", "domain = x", "expansion_limit = 2", "size_limit = 2",
		both, "result_attribute = st", "result_attribute = st;lang-de", "result_attribute = mail", "result_attribute = userPassword",
		"result_attribute =\nleaf_result_attribute = sn", "leaf_result_attribute = sn", "leaf_result_attribute = sn" + both,
		"bind = no" + both, "bind = None" + both, "bind = simple" + both, "bind_pw =" + both, "bind_dn =\nbind_pw =" + both, sasl,
		"cache = yes\ncache_expiry = 1\ncache_size = 1", "recursion_limit = 1",
		"domain = x\nsize_limit = 1\nkey_attribute = ou\n" + filter("ou=%s") + "\nsearch_base = o=x",
		"dereference = 1", "dereference = 2\nsearch_base = cn=alias,cn=few,o=x", "dereference = 3", "dereference = 4",
		"chase_referrals = yes", "chase_referrals = no\nsearch_base = cn=far,o=x",
		"start_tls = yes", "start_tls = yes\ntls_require_cert = no\ntls_ca_cert_file = <otherca>",
		verified + "tls_ca_cert_file = <ca>", verified + "tls_ca_cert_dir = <cadir>",
		"tls_ca_cert_file = <dir>/none\ntls_cert = <dir>/none\ntls_key = <dir>/none",
		"tls_random_file = /dev/urandom", "start_tls = yes\ntls_cipher_suite = NORMAL",
	} {
		ldapCase{settings: settings}.compare(t, fill, "a@x", "b@x", "c@x", "none@x")
	}
	for _, c := range []ldapCase{
		{"bind = SASL\n" + sasl, "bind = sasl", false},
		{"search_base = cn=few,o=%d", "search_base", false},
		{"bind_pw = wrong", "Invalid Credentials", true},
		{"search_base = cn=none,o=x", "No Such Object", true},
		{verified + "tls_ca_cert_file = <otherca>", "unknown authority", true},
	} {
		c.compare(t, fill, "b@x")
	}
	for settings, notice := range map[string]string{
		"chase_referrals = yes\nsearch_base = cn=far,o=x": "chase_referrals",
		"size_limit = 1": "size_limit", "expansion_limit = 1": "expansion_limit",
		"start_tls = yes\ntls_cipher_suite = NORMAL":                                     "tls_cipher_suite",
		"start_tls = yes\ntls_ca_cert_file = <otherca>":                                  "tls_ca_cert_file",
		verified + "tls_ca_cert_file = <ca>\nchase_referrals = yes\nexpansion_limit = 2": "",
	} {
		s := Source{kind: "ldap", what: "/x", Text: fill.Replace(simpleLDAP + settings + "\n")}
		r, err := s.Read(t.Context(), dict.TypeHash, new(atomic.Int64), nil)
		if err != nil {
			t.Fatalf("%q: %v", settings, err)
		}
		name, rest, _ := strings.Cut(strings.Join(r.Notices, "\n"), " ")
		if r.Len() == 0 || name != notice || strings.ContainsAny(rest, "@\n") || strings.Contains(rest, "cn=") {
			t.Errorf("%q: %d entries, notices %q", settings, r.Len(), r.Notices)
		}
	}
}

// TestLDAP_Certificates ensures that a source shows its certificate, and checks the server's name as Postfix does.
func TestLDAP_Certificates(t *testing.T) {
	t.Parallel()
	ldif, _ := slapdEntries()
	const settings = "start_tls = yes\ntls_require_cert = yes\ntls_ca_cert_file = <ca>\ntls_cert = <cert>\ntls_key = <key>"
	for name, c := range map[string]ldapCase{"127.0.0.1": {settings, "", false}, "other": {settings, "x509", true}} {
		c.compare(t, serveLDIF(t, ldif, "demand", func(c *x509.Certificate) {
			c.Subject.CommonName, c.DNSNames, c.IPAddresses = name, nil, nil
		}), "a@x")
	}
}

// TestLDAP_ServerLimit ensures that a source has all entries of a server with a size limit, or an error with advice.
func TestLDAP_ServerLimit(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	ldif, keys := slapdEntries()
	fill := serveLDIF(t, ldif, "never", nil)
	const many = "search_base = cn=many,o=x\ndump_filter = (maildrop=*)\nquery_filter = (ou=%s)\nkey_attribute = "
	for _, user := range []string{"reader", "small", "paged"} {
		if n := (ldapCase{settings: many + "ou\nbind_dn = cn=" + user + ",o=x"}).compare(t, fill, keys...); n != 1700 {
			t.Errorf("%s has read %d keys, want 1700", user, n)
		}
	}
	both := "search_base = cn=many,o=x\ndump_filter =\nkey_attribute =\nquery_filter = (|(mailAlias=%s)(ou=%s))"
	if n := (ldapCase{settings: both}).compare(t, fill, keys[:20]...); n != 1700 {
		t.Errorf("a filter over two attributes has read %d keys, want 1700", n)
	}
	// Only small pages can read this attribute, because it has no search for substrings.
	capped := ldapCase{settings: many + "whole\nquery_filter = (whole=%s)\nbind_dn = cn=capped,o=x"}
	if n := capped.compare(t, fill, keys[:20]...); n <= 300 {
		t.Errorf("an account with a limit for each page has read only %d keys", n)
	}
	for _, attribute := range []string{"whole", "l"} { // no search for substrings; one key for all entries
		ldapCase{settings: many + attribute, refusal: "size.prtotal=unlimited"}.compare(t, fill)
	}
}

// TestLDAP_Timeout ensures that a source waits only for timeout before it asks the next server.
func TestLDAP_Timeout(t *testing.T) {
	t.Parallel()
	ldif, _ := slapdEntries()
	fill := serveLDIF(t, ldif, "never", nil)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	ctx, cancel := context.WithTimeout(t.Context(), conn.ConnectTimeout)
	defer cancel()
	text := fill.Replace("server_host = " + silent.Addr().String() + " <address>\ntimeout = 2\nstart_tls = yes\n" +
		"search_base = cn=few,o=x\ndump_filter = (mail=*)\nkey_attribute = mail\n")
	if _, err := (Source{kind: "ldap", what: "/x", Text: text}).Read(ctx, dict.TypeHash, new(atomic.Int64), nil); err != nil {
		t.Error(err)
	}
}
