package sources

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// startSQLRelay starts Postfix, MariaDB and an agent. None of the relay's tables can become a source.
func startSQLRelay(t *testing.T, agentArgs ...string) *mailRelay {
	r := newMailRelay(t)
	r.useSQL(sqlkit.StartMariaDB(t))
	r.sql.Exec(mailSchema()...)
	for name, query := range map[string]string{
		"domains":  "SELECT 1 FROM zone WHERE name = '%s' AND is_on = 1 UNION SELECT 1 FROM twin WHERE name = '%s'",
		"boxes":    "SELECT 1 FROM box WHERE address = '%s' AND state > 0 LIMIT 1",
		"twins":    "SELECT DISTINCT address FROM box, twin WHERE name = '%d' AND address = CONCAT('%u', '@', base)",
		"routes":   "SELECT hop FROM vacant WHERE name = '%s'",
		"excepted": "SELECT hop FROM vacant WHERE name = '%d'",
	} {
		kit.WriteSettled(t, r.File(name+".cf"), loginOf(r.sql, "mail")+"query = "+query+"\n")
	}
	kit.WriteSettled(t, r.File("main.cf"), r.BaseSettings()+`compatibility_level = 3.6
myhostname = mx.test
mydestination =
mynetworks = 192.0.2.1
alias_maps =
local_recipient_maps =
inet_protocols = ipv4
smtpd_peername_lookup = no
relay_transport = discard
smtpd_relay_restrictions = reject_unauth_destination
sql = mysql:$config_directory
relay_domains = ${sql}/domains.cf
relay_recipient_maps = proxy:${sql}/boxes.cf
virtual_alias_maps =
    # alias domains
    ${sql}/twins.cf
transport_maps = ${sql}/routes.cf
smtp_generic_maps = ${sql}/excepted.cf
proxy_read_maps = $relay_recipient_maps $relay_domains
`)
	r.Write("master.cf", masterCFWith(
		r.SMTP+" inet n - n - - smtpd",
		"discard unix - - n - - discard",
		"smtp unix - - n - - smtp",
		"anvil unix - - n - 1 anvil",
	))
	r.Start()

	startAgentsFor(t, 1, []*mailRelay{r}, agentArgs...)
	return r
}

func (r *mailRelay) configuration() string {
	r.t.Helper()
	return r.Read("main.cf") + r.Read("master.cf")
}

// send returns an error unless the first refusal of a message, or else its acceptance, has a code.
func (r *mailRelay) send(to, code string) error {
	commands := []string{"HELO far.test", "MAIL FROM:<stranger@far.test>", "RCPT TO:<" + to + ">"}
	if code == "250" {
		commands = append(commands, "DATA", "Subject: test\r\n\r\n.")
	}
	replies, err := kit.Dialog(r.SMTP, commands...)
	if err == nil && !strings.HasPrefix(replies[len(replies)-1], code) {
		err = fmt.Errorf("%s: got %q, want %s", to, replies, code)
	}
	return err
}

// wantOutage ensures that mail to existing recipients is accepted, and that an unknown recipient is deferred.
func (r *mailRelay) wantOutage() {
	r.t.Helper()
	kit.Must(r.t, errors.Join(r.send("ann@example.com", "250"), r.send("ann+x@twin.example", "451"), r.send("ann@twin.example", "250"),
		r.send("nobody@example.com", "451"), r.send("a@departed.test", "450")))
}

// TestFallback_Site follows a relay from its migration through failures of its database and its agent, and back.
func TestFallback_Site(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startSQLRelay(t)
	before := r.configuration()
	out := r.Adopt("--except", "smtp_generic_maps")
	for _, want := range []string{"without the agent, mail to existing recipients is accepted", "excepted.cf (it has no fallback copy)"} {
		if !strings.Contains(out, want) || !strings.Contains(r.Agent.Must("", "status"), want) {
			t.Errorf("adopt or status does not say %q:\n%s", want, out)
		}
	}
	if !strings.Contains(out, "a lookup is put before the restrictions in smtpd_relay_restrictions") {
		t.Errorf("adopt does not say that it defers the mail for a new domain:\n%s", out)
	}
	if again := r.Adopt(); !strings.Contains(again, "nothing to change") {
		t.Errorf("a second run says:\n%s", again)
	}

	// A healthy site gets the answers of its server.
	r.sql.Exec("INSERT INTO box VALUES ('new@example.com', 'x', 1)")
	kit.Must(t, errors.Join(r.send("new@example.com", "250"), r.send("nobody@example.com", "550"), r.send("a@departed.test", "554")))

	kit.Suspend(t, r.server.PID())
	r.wantOutage()
	r.server.Kill()
	r.wantOutage()
	if trace, _ := r.Agent.Command("", "route", "ann@twin.example"); !strings.Contains(trace, "fallback copy") ||
		!strings.Contains(trace, "ann@example.com") {
		t.Errorf("route says:\n%s", trace)
	}

	r.Agent.AwaitStatus("one warning describes the outage", func(status api.Status) error {
		text := strings.Join(status.Warnings, "\n")
		if !strings.Contains(text, "4 tables are not synchronized from the mysql database mail") ||
			strings.Count(text, "fallback copies answer") != 1 || strings.Contains(text, "is stale since") {
			return errors.New(text)
		}
		return nil
	})

	r.Agent.End(syscall.SIGTERM)
	testkit.Eventually(t, "the standby answers", func() error { return r.send("ann@example.com", "250") })
	r.wantOutage()

	r.server.Start()
	r.Agent.Start()
	r.Agent.AwaitReady(1)
	r.Adopt("--leave")
	if after := r.configuration(); after != before {
		t.Errorf("after the way back:\n%s\nbefore:\n%s", after, before)
	}
	if files, _ := filepath.Glob(r.File("*fallback*")); len(files) > 0 {
		t.Errorf("the passwords are still in %q", files)
	}
	r.Agent.AwaitStatus("the copies are gone", func(status api.Status) error {
		isAboutCopy := func(warning string) bool { return strings.Contains(warning, "fallback") }
		if len(status.Tables)+len(status.Fallbacks) > 0 || slices.ContainsFunc(status.Warnings, isAboutCopy) {
			return fmt.Errorf("%+v", status)
		}
		return nil
	})
}

// TestFallback_NewDomain ensures that a domain which only a live lookup has found is deferred in an outage, even without the agent.
func TestFallback_NewDomain(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startSQLRelay(t, "--source-interval", "1h")
	r.Adopt("--name", "mysql:"+r.File("domains.cf")+"=domains")
	r.sql.Exec("INSERT INTO zone (name, is_on) VALUES ('new.example', 1)", "INSERT INTO box VALUES ('ann@new.example', 'x', 1)")
	kit.Must(t, r.send("ann@new.example", "250"))

	r.server.Kill()
	kit.Must(t, r.send("bob@new.example", "451"))
	testkit.Eventually(t, "the copy has an entry for the domain", func() error {
		if out, code := r.Agent.Command("", "get", "domains", "new.example"); code != 0 {
			return errors.New(out)
		}
		return nil
	})
	r.Agent.End(syscall.SIGTERM)
	testkit.Eventually(t, "the standby answers", func() error { return r.send("ann@example.com", "250") })
	kit.Must(t, r.send("cy@new.example", "451"))
}

// TestFallback_DropInOutage ensures that "table drop" warns before it drops a copy on which mail depends, and that the restore of a snapshot
// without the copy keeps it.
func TestFallback_DropInOutage(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startSQLRelay(t)
	withoutCopies := r.Agent.Path("before.snapshot")
	r.Agent.Must("", "snapshot", "save", withoutCopies)
	r.Adopt("--name", "mysql:"+r.File("domains.cf")+"=domains")

	const warning = "Postfix looks up table domains on n1"
	kit.Must(t, r.send("ann@example.com", "250"))
	if out := r.Agent.Must("", "table", "drop", "domains", "--dry-run"); strings.Contains(out, warning) {
		t.Errorf("table drop warns although the server works:\n%s", out)
	}

	r.server.Kill()
	r.wantOutage()
	if out := r.Agent.Must("", "table", "drop", "domains", "--dry-run"); !strings.Contains(out, warning) {
		t.Errorf("table drop does not warn:\n%s", out)
	}

	r.Agent.Must("", "snapshot", "restore", withoutCopies, "--yes")
	r.Agent.Must("", "get", "domains", "example.com")
	kit.Must(t, r.send("ann@example.com", "250"))
}

// TestFallback_Verification ensures that adopt says when address verification can reject an alias that a copy lacks.
func TestFallback_Verification(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startSQLRelay(t)
	r.addSettings(`relay_recipient_maps =
smtpd_recipient_restrictions = reject_unverified_recipient
unverified_recipient_reject_code = 550
`)
	if out := r.Adopt(); !strings.Contains(out, "set unverified_recipient_reject_code = 450") {
		t.Errorf("adopt says:\n%s", out)
	}
}

// TestFallback_Secrets ensures that a copy loses its values as soon as Postfix uses them as secrets, although its file does not say so.
// That is also the state of a stored copy that has values despite such a use.
func TestFallback_Secrets(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startSQLRelay(t)
	const secret = "c2VjcmV0"
	r.sql.Exec("INSERT INTO vacant (name, hop) VALUES ('mx.example.com', '" + secret + "')")
	kit.WriteSettled(t, r.File("routes.cf"), loginOf(r.sql, "mail")+"query = SELECT hop FROM vacant WHERE name = '%s' LIMIT 1\n")
	copies := map[string]string{"routes": "tls_server_sni_maps", "excepted": "future_key_maps"}
	r.Adopt("--name", "mysql:"+r.File("routes.cf")+"=routes", "--name", "mysql:"+r.File("excepted.cf")+"=excepted")

	for name := range copies {
		if entries := r.Agent.Must("", "list", name); !strings.Contains(entries, secret) {
			t.Fatalf("the copy %s lacks an ordinary value:\n%s", name, entries)
		}
	}
	for name, parameter := range copies {
		mainCF, err := os.ReadFile(r.File("main.cf"))
		kit.Must(t, err)
		settings := "transport_maps =\nsmtp_generic_maps =\nproxy_read_maps = $tls_server_sni_maps $future_key_maps\n" +
			parameter + " = proxy:mysql:" + r.File(name+".cf") + "\n"
		kit.WriteSettled(t, r.File("main.cf"), string(mainCF)+settings)
	}
	wantNoSecret := func() error {
		for name := range copies {
			r.Agent.Must("", "source", "sync", name)
			if shown := r.Agent.Must("", "list", name) + r.Agent.Must("", "history", name, "--json"); strings.Contains(shown, secret) {
				return errors.New(shown)
			}
		}
		return nil
	}
	testkit.Eventually(t, "the copies have no secret", wantNoSecret)

	r.Agent.End(syscall.SIGTERM)
	r.Agent.Start()
	r.Agent.AwaitReady(1)
	testkit.Eventually(t, "the copies have no secret after a restart", wantNoSecret)
}
