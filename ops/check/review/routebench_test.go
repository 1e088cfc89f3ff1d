package review_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"postraft/ops/check/review"
	"postraft/ops/opstest"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/route"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/proxy/postcmd"
)

// relayWithFilter is a main.cf with raft tables only.
const relayWithFilter = `compatibility_level = 3.6
myhostname = mx.example.com
mydestination =
mynetworks = 127.0.0.0/8
alias_maps =
local_recipient_maps =
recipient_delimiter = +
virtual_alias_domains =
virtual_alias_maps = proxy:raft:aliases
relay_domains = proxy:raft:domains
relay_recipient_maps = proxy:raft:recipients
transport_maps = proxy:raft:transport
content_filter = smtp:[127.0.0.1]:10024
smtpd_recipient_restrictions = check_client_access proxy:raft:access, check_sender_access proxy:raft:access,
  reject_unauth_destination, check_policy_service inet:127.0.0.1:10023
`

const servicesWithFilter = `smtp inet n - n - - smtpd
127.0.0.1:10025 inet n - n - - smtpd -o content_filter= -o smtpd_recipient_restrictions=
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
proxymap unix - - n - 1 postraft_proxymap
smtp unix - - n - - smtp
`

// newRelaySession returns the operator's session on a relay with that configuration and 10,000 aliases of two members.
func newRelaySession(t testing.TB) (*service.Session, *review.Reviewer, *mta.Host) {
	if _, err := os.Stat(postcmd.PostfixCommand("postconf")); err != nil {
		t.Skip("needs Postfix")
	}
	dir := t.TempDir()
	old := time.Now().Add(-time.Hour) // postconf(1) waits for a file that has just been written.
	for name, text := range map[string]string{"main.cf": relayWithFilter, "master.cf": servicesWithFilter} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path, []byte(text), 0o644), os.Chtimes(path, old, old)); err != nil {
			t.Fatal(err)
		}
	}

	var aliases, recipients []string
	for i := range 10_000 {
		aliases = append(aliases, fmt.Sprintf("a%04d@example.com", i), fmt.Sprintf("u%04d@example.com, x%d@far.test", i, i))
		recipients = append(recipients, fmt.Sprintf("u%04d@example.com", i), "OK")
	}
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "aliases", opstest.Pairs(aliases...))
	opstest.Import(t, node, "recipients", opstest.Pairs(recipients...))
	opstest.Import(t, node, "domains", opstest.Pairs("example.com", "x"))
	opstest.Import(t, node, "transport", opstest.Pairs("example.com", "smtp:[inside]"))
	opstest.Import(t, node, "access", opstest.Pairs("spam.test", "REJECT"))

	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: dir})
	relays := site.New(site.Config{Node: node.Node, Postfix: host})
	reviewer := review.New(review.Config{Node: node, Site: relays, Postfix: host})
	return service.New(service.Config{Node: node.Node, Relays: relays}).Session(auth.Operator()), reviewer, host
}

// BenchmarkRoute measures a trace through a content filter to two recipients: as a whole request, which also checks
// whether the configuration has changed, and with a loaded configuration.
func BenchmarkRoute(b *testing.B) {
	session, reviewer, host := newRelaySession(b)
	instance, err := host.Open(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	defer instance.Close()
	tracer := review.ViewerOf(session).Tracer(instance.Setup, instance.Tracer(b.Context()))

	run := func(name string, trace func(route.Mail) (route.Result, error)) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				result, err := trace(route.Mail{
					To:     fmt.Sprintf("a%04d@example.com", i%10_000),
					From:   "sam@sender.test",
					Client: "mail.sender.test[203.0.113.5]",
				})
				if err != nil || len(result.Destinations) != 2 || result.Destinations[0].Transport != "smtp:[inside]" {
					b.Fatalf("result is %+v, %v", result, err)
				}
			}
			if b.Elapsed() > time.Duration(b.N)*time.Millisecond {
				b.Errorf("a trace takes %v, want less than 1ms", b.Elapsed()/time.Duration(b.N))
			}
		})
	}
	run("request", func(mail route.Mail) (route.Result, error) { return reviewer.Session(session).Route(b.Context(), mail) })
	run("loaded", tracer.Trace)
	run("brief", tracer.TraceTables)
}
