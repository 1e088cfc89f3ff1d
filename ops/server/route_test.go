package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
	"postraft/ops/tables"
	"postraft/proxy"
	"postraft/proxy/postcmd"
)

// relayCF is the main.cf of Debian with the tables of a relay.
const relayCF = `compatibility_level = 3.6
myhostname = mx.example.com
mynetworks = 127.0.0.0/8 [::ffff:127.0.0.0]/104 [::1]/128
recipient_delimiter = +
alias_maps = inline:{root=admin}
smtpd_relay_restrictions = permit_mynetworks permit_sasl_authenticated defer_unauth_destination
virtual_alias_domains = example.com
virtual_alias_maps = proxy:raft:virtual
relay_domains = example.org
transport_maps = proxy:raft:transport
`

// relayServices is a master.cf that ends before the options of the SMTP server.
const relayServices = `smtp unix - - y - - smtp
local unix - n n - - local
error unix - - y - - error
cleanup unix n - y - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - y - - trivial-rewrite
proxymap unix - - n - 1 postraft_proxymap --passthrough proxymap-local
587 inet n - y - - smtpd -o smtpd_client_restrictions=reject
smtp inet n - y - - smtpd `

// newRelay returns a node with the tables of relayCF, and a function that writes that main.cf with more lines, and a master.cf
// with options for the SMTP server.
func newRelay(t testing.TB) (n tables.Node, edit func(*serverOptions), write func(lines, options string)) {
	if _, err := os.Stat(postcmd.PostfixCommand("postconf")); err != nil {
		t.Skip("needs Postfix")
	}
	n, dir, p := opstest.NewNode(t, nil), t.TempDir(), &mta.Host{}
	for name, entries := range map[string][]string{
		"virtual": {"ann@example.com", "ann@example.org", "bob@example.com", "bob@example.org",
			"bob@example.org", "private@example.net"},
		"transport": {"example.org", "smtp:[inside]", "gone@example.org", "error:inside no more"},
	} {
		opstest.Import(t, n, name, opstest.Pairs(entries...))
	}
	p.Configure(mta.Settings{ConfigDir: dir, Aliases: proxy.Aliases{"hash:/old": "virtual"}})
	return n, func(cfg *serverOptions) { cfg.Postfix = p }, func(lines, options string) {
		for name, text := range map[string]string{"main.cf": relayCF + lines + "\n",
			"master.cf": relayServices + options + "\n"} {
			path, old := filepath.Join(dir, name), time.Now().Add(-time.Hour) // postconf waits for a new file
			if os.WriteFile(path, []byte(text), 0o644) != nil || os.Chtimes(path, old, old) != nil {
				t.Fatal("cannot write", path)
			}
		}
	}
}

// TestRoute_NeverGuesses ensures that an ordinary relay gets a definite outcome, and that what is not known is said.
func TestRoute_NeverGuesses(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n, edit, write := newRelay(t)
	c := serveLocal(t, n, edit)
	const ann, list, policy = "ann@example.com", "smtpd_recipient_restrictions = ", "check_policy_service unix:grey"
	const screen, relay = "\nsmtp inet n - y - 1 postscreen\nsmtpd pass - - y - - smtpd", "smtpd_relay_restrictions = "
	const dnsbl = "postscreen_dnsbl_action = enforce\npostscreen_dnsbl_sites = list.test"
	if _, err := c.Route(t.Context(), route.Mail{To: ann}); err == nil || api.Classify(err).Kind != api.Config {
		t.Errorf("without main.cf: %v", err)
	}
	for _, x := range []struct{ main, master, to, client, outcome, has string }{
		{"", "", "Ann+x@example.com", "", "accepted", "[{ann+x@example.org smtp:[inside]}]"},
		{"", "", "root@localhost", "", "accepted", "root is a local alias for admin"},
		{"", "", "no.such@localhost", "", "rejected", "User unknown in local recipient table"},
		{"", "", "a@example.net", "", "deferred", "454 4.7.1"},
		{"", "", "a@example.net", "::1", "accepted", "smtp:example.net"},
		{"", "", "a%example.net@localhost", "", "deferred", "Relay access denied"},
		{list + policy, "", ann, "", "unknown", "accepts the mail, unless " + policy},
		{list + policy, "", "nobody@example.com", "", "rejected", "unless " + policy},
		{list + policy + " reject", "", ann, "", "unknown", "rejects the mail, unless"},
		{list + "reject_rbl_client list.test", "", ann, "", "accepted", "unless reject_rbl_client"},
		{list + "reject_rbl_client list.test", "", ann, "192.0.2.1", "unknown", "unless reject_rbl_client"},
		{list + "check_sender_access static:REJECT", "", ann, "", "accepted", "unless check_sender_access"},
		{list + "check_client_access inline:{2001:db8=REJECT}", "", ann, "2001:DB8::1", "rejected", "the name of the client"},
		{list + "reject_unverified_recipient", "", ann, "", "unknown", "unless reject_unverified_recipient"},
		{"smtpd_milters = unix:dkim", "", ann, "", "accepted", "unless smtpd_milters"},
		{"canonical_maps = texthash:/no/such", "", ann, "", "deferred", "texthash:/no/such in canonical_maps does not exist"},
		{"canonical_maps = randmap:{a@b.test}", "", ann, "", "unknown", "returns random results"},
		{"no equals sign, secret", "", ann, "", "deferred", "main.cf:11: expected"},
		{"canonical_maps = proxy:raft:missing", "", ann, "", "deferred", "451 4.3.0"},
		{"canonical_maps = proxy:raft:postraft.tokens", "", ann, "", "deferred", "is not approved"},
		{"virtual_alias_maps = proxy:hash:/old", "", ann, "", "accepted", "ann@example.org"},
		{"transport_maps = regexp:{{/(ann)/ smtp:$$1}}", "", ann, "", "unknown", "$number"},
		{"allow_min_user = yes\nlocal_recipient_maps = inline:{-s=x}", "", "-s@localhost", "", "accepted", "is a known address"},
		{list + "$mine\nmine =", "-o { mine = sleep 1, reject }", ann, "", "rejected", "Access denied"},
		{"virtual_alias_maps = inline:{ann@example.com=b@b.test b@b.test=ann@example.com}", "", ann, "", "deferred", "form a loop"},
		{"virtual_alias_maps = static:{a@b.test. c@d.test}", "", ann, "", "accepted", "a@b.test.c@d.test"},
		{"", "-o virtual_alias_maps=", ann, "", "rejected", "User unknown in virtual alias table"},
		{"", "", "\"Lee, Ann\" < ann@example.com >\r\n", "", "accepted", "[{ann@example.org "},
		{"", "", "Bob <bob@example.com>, Ann <ann@example.com>", "", "rejected", "is not a single address"},
		{"", "", "bob@example.com, Ann <ann@example.com>", "", "rejected", "is not a single address"},
		{"virtual_alias_maps = inline:{{ann@example.com = Ann Lee <a@b.test>}}", "", ann, "", "accepted", "[{a@b.test smtp:b.test}]"},
		{relay + "warn_if_reject reject permit reject", "", ann, "", "deferred", "cannot start"},
		{relay + "c\nsmtpd_restriction_classes = c\nc = REJECT_UNAUTH_DESTINATION", "", ann, "", "accepted", "Ok"},
		{"transport_maps = static:dovecot", "", ann, "", "accepted", "keeps it in the queue for ann@example.org"},
		{"relay_recipient_maps = inline:{x=y}", "", ann, "", "accepted", "ann@example.org is not a known address"},
		{"relay_recipient_maps = texthash:/no/such", "", ann, "", "accepted", "texthash:/no/such in relay_recipient_maps does not exist"},
		{"smtpd_tls_security_level = encrypt", "", ann, "", "accepted", "unless mandatory TLS"},
		{dnsbl, screen, ann, "192.0.2.1", "unknown", "unless postscreen"},
		{dnsbl, screen, ann, "", "accepted", "unless postscreen"},
		{dnsbl, screen, ann, "::1", "accepted", "accepts the mail."},
	} {
		write(x.main, x.master)
		r, err := c.Route(t.Context(), route.Mail{To: x.to, Client: x.client})
		if err != nil || string(r.Outcome) != x.outcome || !strings.Contains(fmt.Sprint(r), x.has) {
			t.Errorf("%+v: %v, %v", x, r, err)
		}
	}
	for _, m := range []route.Mail{{To: "a\nb"}, {To: "<>"}, {To: ann, Client: "host"}, {To: ann, From: "\x00"}} {
		if _, err := c.Route(t.Context(), m); err == nil || api.Classify(err).Kind != api.BadData {
			t.Errorf("%q: %v", m, err)
		}
	}
}

// TestRoute_OtherTables ensures that a table that hangs is named in time, and that secrets in other tables stay there.
func TestRoute_OtherTables(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n, edit, write := newRelay(t)
	local, remote := serveRemote(t, n, edit)
	remote.token = token(t, local, api.Token{Name: "all"})
	file := filepath.Join(t.TempDir(), "users")
	old := time.Now().Add(-time.Hour)
	if os.WriteFile(file, []byte("ann@example.org hunter2\n"), 0o644) != nil || os.Chtimes(file, old, old) != nil {
		t.Fatal("cannot write", file)
	}
	const logins = "smtpd_sender_restrictions = reject_sender_login_mismatch\nsmtpd_sender_login_maps = static:ann\n"
	for lines, want := range map[string]string{
		"relay_recipient_maps = texthash:" + file: "is a known address",
		"relay_recipient_maps = memcache:" + file: "users, line 1", // postconf quotes the line that it cannot parse
		logins:                                  `"outcome":"accepted"`,
		logins + "smtpd_sasl_auth_enable = yes": "Sender address rejected: not logged in",
	} {
		write(lines, "")
		_, reply, _ := remote.do("GET", "/v1/route?address=ann@example.org&from=ann@example.com", "")
		if !strings.Contains(reply, want) || strings.Contains(reply, "hunter2") {
			t.Errorf("%s: %s", lines, reply)
		}
	}
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	write("relay_recipient_maps = tcp:"+mute.Addr().String(), "")
	remote.wants(200, "rejected", "GET", "/v1/route?address=no@example.com", "") // the agent reads main.cf without haste
	withEnoughTime(t, func(timeout time.Duration) error {
		r, err := local.WithTimeout(timeout).Route(t.Context(), route.Mail{To: "ann@example.org"})
		namesTable := strings.Contains(r.Summary, mute.Addr().String())
		if err != nil || r.Outcome != route.Unknown || !namesTable || !strings.Contains(r.Summary, "timed out") {
			return fmt.Errorf("a table that hangs: %v, %v", r, err)
		}
		return nil
	})
}

// TestRoute_Tokens ensures that a step names who changed its entry, and that a token learns no entry outside its rights.
func TestRoute_Tokens(t *testing.T) {
	t.Parallel()
	n, edit, write := newRelay(t)
	local, r := serveRemote(t, n, edit)
	write("", "")
	all := token(t, local, api.Token{Name: "all", Write: true})
	table := token(t, local, api.Token{Name: "table", Tables: []string{"virtual"}})
	other := token(t, local, api.Token{Name: "other", Tables: []string{"transport"}})
	domain := token(t, local, api.Token{Name: "domain", Domains: []string{"example.com"}})
	r.token = all
	r.wants(200, "", "PUT", "/v1/tables/virtual/entries/cy@example.com", `{"value": "cy@example.org"}`)
	_, reply, _ := r.do("GET", "/v1/route?address=CY@example.com", "")
	var result route.Result
	if err := json.Unmarshal([]byte(reply), &result); err != nil || len(result.Steps) < 2 {
		t.Fatal(reply, err)
	}
	if e := result.Steps[1].Entry; e == nil || e.Table != "virtual" || e.Key != "cy@example.com" || e.Token != "all" {
		t.Errorf("the entry and its last change: %s", reply)
	}
	for _, x := range []struct{ token, query, has, secret string }{
		{table, "ann@example.com", `"outcome":"accepted"`, "inside"},
		{table, "gone@example.org", `"outcome":"unknown"`, "inside"},
		{table, "root@localhost", `"outcome":"accepted"`, "admin"},
		{table, "ann@example.com&from=a@example.net", "denied", "inside"},
		{table, "ann@example.com&helo=a.test", "denied", "inside"},
		{table, "ann@example.com&login=ann", "denied", "inside"},
		{table, "ann@example.com&service=587", "denied", "Access denied"},
		{other, "bob@example.com", `"outcome":"unknown"`, "bob@example.org"},
		{domain, "bob@example.com", `"address":"bob@example.org"`, "private"},
		{domain, "ann@example.com", `"outcome":"accepted"`, "inside"},
		{domain, "bob@example.org", "denied", "private"},
	} {
		r.token = all
		r.wants(200, x.secret, "GET", "/v1/route?address="+x.query, "")
		r.token = x.token
		if _, reply, _ := r.do("GET", "/v1/route?address="+x.query, ""); !strings.Contains(reply, x.has) ||
			strings.Contains(reply, x.secret) {
			t.Errorf("%+v: %s", x, reply)
		}
	}
}

// writeOld writes a file with a time that does not make Postfix wait.
func writeOld(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	old := time.Now().Add(-time.Hour)
	err := errors.Join(os.WriteFile(path, []byte(text), mode), os.Chmod(path, mode), os.Chtimes(path, old, old))
	if err != nil {
		t.Fatal(err)
	}
}

// TestRoute_TokenReadsNoFiles ensures that a token cannot make the agent show a configuration or a private file of its
// choice, whereas the operator can.
func TestRoute_TokenReadsNoFiles(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n, edit, write := newRelay(t)
	local, remote := serveRemote(t, n, edit)
	remote.token = token(t, local, api.Token{Name: "all", Write: true})

	other := t.TempDir()
	writeOld(t, filepath.Join(other, "main.cf"), "compatibility_level = 3.6\nmyhostname = hunter2.test\n", 0o644)
	private, public := filepath.Join(other, "private"), filepath.Join(other, "public")
	writeOld(t, private, "hunter2@example.net\n", 0o600)
	writeOld(t, public, "staff@example.net\n", 0o644)
	write("alias_maps = inline:{root=:include:"+private+", postmaster=:include:"+public+"}", "")

	for _, mail := range []route.Mail{{To: "postmaster", ConfigDir: other}, {To: "root@localhost"}} {
		result, err := local.Route(t.Context(), mail)
		if err != nil || !strings.Contains(fmt.Sprint(result), "hunter2") {
			t.Errorf("the operator gets %+v, %v for %+v", result, err, mail)
		}
	}

	own := strings.Fields(strings.SplitAfter(mustRoute(t, local, "ann@example.com").Assumes, " of ")[1])[0]
	for query, want := range map[string]string{
		"postmaster&config_dir=" + other:                               `"denied"`,
		"postmaster&config_dir=" + other + "/missing":                  `"denied"`,
		"postmaster&config_dir=" + own + "/../" + filepath.Base(other): `"denied"`,
		"postmaster&config_dir=etc":                                    `"usage"`,
		"postmaster&config_dir=" + own + "/":                           `"address":"staff@example.net"`,
		"root@localhost":                                               `"result":"unknown"`,
	} {
		_, reply, _ := remote.do("GET", "/v1/route?address="+query, "")
		if !strings.Contains(reply, want) || strings.Contains(reply, "hunter2") {
			t.Errorf("%s: %s", query, reply)
		}
	}
}

func mustRoute(t *testing.T, c *localClient, to string) route.Result {
	t.Helper()
	result, err := c.Route(t.Context(), route.Mail{To: to})
	if err != nil {
		t.Fatal(err)
	}
	return result
}
