package sources

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// These are the lists from which a site's restrictions are drawn. An SMTP service takes one from each group.
var (
	relayLists = []string{
		"permit_mynetworks,reject_unauth_destination",
		"permit_mynetworks,defer_unauth_destination",
		"permit_auth_destination,reject",
		"warn_if_reject,reject_unauth_destination,$closed_relay",
	}
	recipientLists = []string{
		"",
		"reject_unauth_destination",
		"check_sender_access,texthash:$config_directory/senders,permit_auth_destination,reject",
		"defer_if_permit,reject_unauth_destination",
	}
	earlyLists = []string{
		"smtpd_sender_restrictions=",
		"smtpd_sender_restrictions=check_sender_access,texthash:$config_directory/senders",
		"smtpd_helo_restrictions=reject_unauth_destination",
		"smtpd_client_restrictions=permit_auth_destination,reject",
	}
)

// A policySite is a relay whose SMTP services have different restrictions.
type policySite struct {
	*mailRelay
	services map[string]string // the options of each, by its address
}

// An attempt is one SMTP session up to RCPT TO.
type attempt struct {
	service   string
	sender    string
	recipient string
}

func startPolicySite(t *testing.T, level string) *policySite {
	s := &policySite{mailRelay: newMailRelay(t), services: map[string]string{}}
	s.services[s.SMTP] = ""
	random := rand.New(rand.NewPCG(1, 1))
	for i := range 12 {
		relayList := relayLists[i%len(relayLists)]
		recipientList := recipientLists[random.IntN(len(recipientLists))]
		earlyList := earlyLists[random.IntN(len(earlyLists))]
		s.services[testkit.FreePort(t)] = fmt.Sprintf(
			" -o smtpd_relay_restrictions=%s\n  -o { smtpd_recipient_restrictions = %s } -o %s", relayList, recipientList, earlyList)
	}
	lines := []string{"discard unix - - n - - discard", "anvil unix - - n - 1 anvil"}
	for address, options := range s.services {
		lines = append(lines, address+" inet n - n - 1 smtpd"+options)
	}
	s.Write("master.cf", masterCFWith(lines...))
	s.Write("domains", "relay.test OK\n")
	s.Write("senders", "blocked@far.test REJECT\nintern@relay.test inside_only\n")
	mainCF := strings.Replace(hostingMainCF, "smtpd_relay_restrictions = reject_unauth_destination\n", `smtpd_relay_restrictions =
    # Our own hosts may relay.
    permit_mynetworks
    reject_unauth_destination
smtpd_sender_restrictions = check_sender_access texthash:$config_directory/senders,
    permit
smtpd_restriction_classes = inside_only
inside_only = reject_unauth_destination
closed_relay = reject_unauth_destination
relay_domains = listed.test, texthash:$config_directory/domains
proxy_read_maps = $relay_domains
`, 1)
	s.Write("main.cf", s.BaseSettings()+mainCF+"compatibility_level = "+level+"\n")
	s.Start()
	startAgentsFor(t, 1, []*mailRelay{s.mailRelay})
	return s
}

// replies returns the reply to a recipient for each service and each of some senders.
func (s *policySite) replies(recipients ...string) map[attempt]string {
	s.t.Helper()
	replies := map[attempt]string{}
	for service := range s.services {
		for _, sender := range []string{"stranger@far.test", "blocked@far.test", "intern@relay.test"} {
			for _, recipient := range recipients {
				dialog, err := kit.Dialog(service, "HELO far.test", "MAIL FROM:<"+sender+">", "RCPT TO:<"+recipient+">")
				kit.Must(s.t, err)
				replies[attempt{service: service, sender: sender, recipient: recipient}] = dialog[len(dialog)-1]
			}
		}
	}
	return replies
}

func (s *policySite) wantReplies(when string, got, want map[attempt]string) {
	s.t.Helper()
	for tried, reply := range got {
		if reply != want[tried] {
			s.t.Errorf("%s, %+v with%s:\ngot  %s\nwant %s", when, tried, s.services[tried.service], reply, want[tried])
		}
	}
}

// wantNoBounce ensures that the mail which a known domain would get is not rejected for a domain that the relay may have missed.
func (s *policySite) wantNoBounce(when, recipient string, plain map[attempt]string) {
	s.t.Helper()
	for tried, reply := range s.replies(recipient) {
		tried.recipient = "ann@relay.test"
		if reply[0] == '5' && plain[tried][0] != '5' {
			s.t.Errorf("%s, %+v with%s: %s", when, tried, s.services[tried.service], reply)
		}
	}
}

// wantLikeOldDomain ensures that new.test gets the replies that relay.test has got from plain Postfix.
func (s *policySite) wantLikeOldDomain(when string, plain map[attempt]string) {
	s.t.Helper()
	for tried, reply := range s.replies("ann@new.test") {
		tried.recipient = "ann@relay.test"
		if want := strings.ReplaceAll(plain[tried], "ann@relay.test", "ann@new.test"); reply != want {
			s.t.Errorf("%s, %+v with%s:\ngot  %s\nwant %s", when, tried, s.services[tried.service], reply, want)
		}
	}
}

// TestAdopt_Restrictions ensures that a migration leaves the policy of a healthy site as it is, and that a relay which may have missed a
// domain neither rejects its mail nor relays more than before.
func TestAdopt_Restrictions(t *testing.T) {
	t.Parallel()
	for _, level := range []string{"2", "3.6"} {
		t.Run(level, func(t *testing.T) {
			if level == "2" {
				testkit.Long(t)
			}
			t.Parallel()
			checkRestrictions(startPolicySite(t, level))
		})
	}
}

func checkRestrictions(s *policySite) {
	known := []string{"ann@relay.test", "ann@sub.relay.test", "ann@listed.test"}
	all := slices.Concat(known, []string{"ann@new.test", "ann%far.test@relay.test"})
	plain := s.replies(all...)
	before := s.configuration()

	s.Adopt()
	s.wantReplies("after the migration", s.replies(all...), plain)
	if out, code := s.Agent.Command("", "status", "--check"); code != 0 || strings.Contains(out, "new domain") {
		s.t.Errorf("status exits %d:\n%s", code, out)
	}
	if out, _ := s.Agent.Command("", "check"); strings.Contains(out, "postraft.defer") {
		s.t.Errorf("check says:\n%s", out)
	}

	// The smtpd(8) processes have just learned that this domain is foreign.
	s.Agent.Must("", "put", "domains", "new.test", "OK", "--wait-all")
	s.wantLikeOldDomain("with a new domain", plain)
	for _, recipient := range []string{"ann%far.test@new.test", "ann%far.test@relay.test"} {
		if out, _ := s.Agent.Command("", "route", recipient, "--service", s.SMTP); !strings.Contains(out, "554 5.7.1") {
			s.t.Errorf("route %s lacks 554 5.7.1:\n%s", recipient, out)
		}
	}
	s.wantReplies("beside a new domain", s.replies(known...), plain)

	s.Agent.End(syscall.SIGTERM)
	testkit.Eventually(s.t, "the standby answers", func() error { return s.send("ann@later.test", "450") })
	s.wantReplies("on standby", s.replies(known...), plain)
	s.wantNoBounce("on standby", "ann@new.test", plain)
	s.wantNoBounce("on standby", "ann@later.test", plain)
	isAccepted := func(reply string) bool { return reply[0] == '2' }
	if slices.ContainsFunc(slices.Collect(maps.Values(s.replies("ann@later.test"))), isAccepted) {
		s.t.Error("the standby relays mail for a foreign domain")
	}

	s.Agent.Start()
	s.Agent.AwaitReady(1)
	testkit.Eventually(s.t, "the agent rejects a foreign domain", func() error { return s.send("ann@later.test", "554") })
	s.Adopt("--leave")
	if after := s.configuration(); after != before {
		s.t.Errorf("after the way back:\n%s\nbefore:\n%s", after, before)
	}
}
