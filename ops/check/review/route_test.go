package review_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/route"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

func (r relay) trace(mail route.Mail) route.Result {
	r.t.Helper()
	result, err := r.Route(r.t.Context(), mail)
	if err != nil {
		r.t.Fatalf("%+v: %v", mail, err)
	}
	return result
}

// TestRoute_ChoosesRelay ensures that a trace runs on the named relay, else on this node, else on a running one that takes the mail.
func TestRoute_ChoosesRelay(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const ann = "ann@example.com"
		relays := startRelays(t, "smtpd_recipient_restrictions = reject\n", "", "", noPostfix)
		closed, open, witness := relays[0], relays[1], relays[3]
		for _, test := range []struct {
			asked relay
			mail  route.Mail
			want  string
		}{
			{asked: closed, mail: route.Mail{To: ann}, want: "n1"},
			{asked: closed, mail: route.Mail{To: ann, Node: "n1"}, want: "n1"},
			{asked: closed, mail: route.Mail{To: ann, Node: "n3"}, want: "n3"},
			{asked: closed, mail: route.Mail{To: ann, Node: open.node.ID(), ConfigDir: open.dir + "/"}, want: "n2"},
			{asked: witness, mail: route.Mail{To: ann}, want: "n2"},
			{asked: witness, mail: route.Mail{To: ann, Node: "n1"}, want: "n1"},
			{asked: witness, mail: route.Mail{To: "nobody@example.com"}, want: "n1"},
		} {
			result := test.asked.trace(test.mail)
			namesRelay := strings.Contains(fmt.Sprint(result.Remarks), "relay "+test.want+".")
			isAccepted, isElsewhere := result.Result == route.Accepted, test.want != test.asked.node.Name()
			if result.Node != test.want || isAccepted != (test.want != "n1") || namesRelay != isElsewhere {
				t.Errorf("%+v is traced on %s: %s %q", test.mail, result.Node, result.Verdict, result.Remarks)
			}
		}
		for mail, want := range map[route.Mail]api.Kind{
			{}:                                api.Usage,
			{To: ann, Node: "n9"}:             api.Usage,
			{To: ann, ConfigDir: "relative"}:  api.Usage,
			{To: ann, Node: "n4"}:             api.Config,
			{To: ann, ConfigDir: witness.dir}: api.Config,
			{To: ann, Node: "n2", ConfigDir: closed.dir}: api.Config,
		} {
			if _, err := witness.Route(t.Context(), mail); !api.HasKind(err, want) {
				t.Errorf("%+v: %v, want the kind %s", mail, err, want)
			}
		}

		open.node.Kill()
		time.Sleep(20 * time.Second)
		if result := witness.trace(route.Mail{To: ann}); result.Node != "n3" {
			t.Errorf("while n2 is down, %s answers", result.Node)
		}
		if remarks := witness.trace(route.Mail{To: ann, Node: "n2"}).Remarks; !strings.Contains(fmt.Sprint(remarks), "down") {
			t.Errorf("the remarks for a relay that is down are %q", remarks)
		}
		if _, err := startRelays(t, noPostfix)[0].Route(t.Context(), route.Mail{To: ann}); !api.HasKind(err, api.Config) {
			t.Errorf("without any relay: %v", err)
		}
	})
}

// TestRoute_Tokens ensures that a token can neither probe what is not its own, nor make the agent read other configurations.
func TestRoute_Tokens(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const sales = "sales@example.com"
		r := startRelays(t, "")[0]
		delegate, reader := r.asDelegate(), r.as(auth.Holder(api.Token{Name: "reader"}))
		otherDir := hosttest.PostfixConfig(t, hosttest.SiteMainCF, hosttest.SiteMasterCF)
		for mail, refused := range map[route.Mail]relay{
			{To: "eve@other.example"}:         delegate,
			{To: sales, From: "sam@far.test"}: delegate,
			{To: sales, ConfigDir: otherDir}:  reader,
		} {
			if _, err := refused.Route(t.Context(), mail); !api.HasKind(err, api.Denied) {
				t.Errorf("%+v: %v", mail, err)
			}
			r.trace(mail)
		}
		reader.trace(route.Mail{To: sales, From: "sam@far.test", ConfigDir: r.dir})
	})
}

// TestRoute_LastChange ensures that a trace says who has last changed each entry, and when.
func TestRoute_LastChange(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, "")[0]
		began := time.Now().Truncate(time.Second)
		r.asDelegate().submit(alias("team@example.com", "sales@example.com"))
		r.as(auth.OperatorNamed("kim")).submit(alias("sales@example.com", "bob@example.com"))
		authors := map[string]string{}
		for _, step := range r.trace(route.Mail{To: "Team@example.com"}).Steps {
			if entry := step.Entry; entry != nil && !entry.Changed.Before(began) {
				authors[entry.Key] = entry.Token + entry.User + " on " + entry.Node
			}
		}
		if !maps.Equal(authors, map[string]string{"team@example.com": "desk on n1", "sales@example.com": "kim on n1"}) {
			t.Errorf("the authors are %q", authors)
		}
	})
}

// TestRoute_PrefersRaftTables ensures that a relay without raft tables answers for a node without Postfix only if there is no other.
func TestRoute_PrefersRaftTables(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := startRelays(t, "", "", noPostfix)
		relays[0].write("main.cf", "compatibility_level = 3.6\nmyhostname = out.test\nrelay_domains = example.com\nalias_maps =\n"+
			"local_recipient_maps =\n", 0o644)
		time.Sleep(3500 * time.Millisecond)
		mail := route.Mail{To: "nobody@example.com"}
		if stock, chosen := relays[0].trace(mail), relays[2].trace(mail); stock.Result != route.Accepted || chosen.Node != "n2" {
			t.Errorf("n1 says %q, and %s is chosen", stock.Verdict, chosen.Node)
		}
	})
}

// TestRoute_Lookups ensures that a pattern table is asked for whole keys, and any other table also for parts of an address.
func TestRoute_Lookups(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, "")[0]
		r.node.Put("access", "spam.test", "REJECT")
		r.submit(&tables.WriteEntry{Table: "clients", Key: []byte("198.51.100.0/24"), Value: []byte("REJECT")})
		for _, mail := range []route.Mail{{To: "ann@example.com", From: "sam@sub.spam.test"}, {To: "ann@example.com", Client: "198.51.100.7"}} {
			if result := r.trace(mail); result.Result != route.Rejected || strings.Contains(fmt.Sprint(result.Remarks), "master.cf") {
				t.Errorf("%+v: %s %q", mail, result.Verdict, result.Remarks)
			}
		}
		if err := os.Remove(filepath.Join(r.dir, "master.cf")); err != nil {
			t.Fatal(err)
		}
		if remarks := r.trace(route.Mail{To: "ann@example.com"}).Remarks; !strings.Contains(fmt.Sprint(remarks), "master.cf") {
			t.Errorf("without a master.cf, the remarks are %q", remarks)
		}
	})
}

// TestRoute_Stale ensures that a trace defers what Postfix would defer while a table is stale or missing, and says why to those who
// may see the table.
func TestRoute_Stale(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := startRelays(t, "", "")
		r := relays[0]
		known, unknown := route.Mail{To: "ann@example.com"}, route.Mail{To: "new@example.com"}
		elsewhere := route.Mail{To: unknown.To, Node: "n2"}
		usualRemarks := len(r.trace(known).Remarks)
		if remarks := r.trace(elsewhere).Remarks; len(remarks) != 1 {
			t.Errorf("without a stale table, the remarks for another relay are %q", remarks)
		}

		r.sourceFails.Store(true)
		if result := r.trace(known); result.Result != route.Accepted || len(result.Remarks) != usualRemarks+1 {
			t.Errorf("a known recipient: %s %q", result.Verdict, result.Remarks)
		}
		if result := r.trace(unknown); result.Result != route.Deferred || !strings.Contains(fmt.Sprint(result.Steps), "source fails") {
			t.Errorf("an unknown recipient: %+v", result)
		}
		if remarks := r.trace(elsewhere).Remarks; len(remarks) != 3 {
			t.Errorf("the remarks for another relay are %q", remarks)
		}
		limited := r.as(auth.Holder(api.Token{Tables: []string{"aliases"}}))
		if result := limited.trace(unknown); strings.Contains(fmt.Sprint(result), "source fails") {
			t.Errorf("a token learns of another table: %+v", result)
		}

		r.submit(&tables.AlterTable{Command: &fsm.Drop{Table: "aliases"}})
		if result := r.trace(known); result.Result != route.Deferred {
			t.Errorf("without the aliases: %s", result.Verdict)
		}
	})
}

// TestRoute_AuthorOfRule ensures that a trace names who has written a rule, and not who has last changed its table.
func TestRoute_AuthorOfRule(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, "")[0]
		r.as(auth.OperatorNamed("kim")).submit(&tables.WriteEntry{Table: "clients", Key: []byte("198.51.100.0/24"), Value: []byte("REJECT")})
		r.as(auth.OperatorNamed("lee")).submit(&tables.WriteEntry{Table: "clients", Key: []byte("203.0.113.7"), Value: []byte("REJECT")})
		var authors []string
		for _, step := range r.trace(route.Mail{To: "ann@example.com", Client: "198.51.100.7"}).Steps {
			if step.Entry != nil && step.Entry.Table == "clients" {
				authors = append(authors, step.Entry.User)
			}
		}
		if fmt.Sprint(authors) != "[kim]" {
			t.Errorf("the authors are %q", authors)
		}
	})
}

// TestRoute_PasswordTable ensures that a table of passwords denies a token nothing, unless it has a second use, which the denial names.
func TestRoute_PasswordTable(t *testing.T) {
	const passwords = "smtp_sasl_auth_enable = yes\nsmtp_sasl_password_maps = proxy:raft:unused\n" +
		"proxy_read_maps = proxy:raft:aliases proxy:raft:recipients proxy:raft:unused $smtp_sasl_password_maps\n"
	for secondUse, wantCause := range map[string]string{
		"": "",
		"address_verify_transport_maps =\ntransport_maps = proxy:raft:unused\n": "unused holds passwords and is also used by transport_maps",
	} {
		testkit.Simulate(t, func(t *testing.T) {
			r := startRelays(t, passwords+secondUse)[0].as(auth.Holder(api.Token{Name: "desk"}))
			_, err := r.Route(t.Context(), route.Mail{To: "ann@example.com", From: "bob@example.com"})
			if wantCause == "" && err != nil {
				t.Errorf("without a second use: %v", err)
			}
			if wantCause != "" && (!api.HasKind(err, api.Denied) || !strings.Contains(err.Error(), wantCause)) {
				t.Errorf("got %v, want a denial because %s", err, wantCause)
			}
		})
	}
}
