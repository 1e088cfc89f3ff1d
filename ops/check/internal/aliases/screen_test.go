package aliases_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/check/internal/aliases"
	"postraft/ops/check/internal/checktest"
	"postraft/ops/check/internal/model"
)

// A siteMaker draws a site from few names, so that its entries often meet.
type siteMaker struct {
	*rand.Rand
}

func (m siteMaker) pick(choices ...string) string {
	return choices[m.IntN(len(choices))]
}

func (m siteMaker) user() string {
	return m.pick("ann", "bob", "amy", "sales", "owner", "root", "mailer")
}

func (m siteMaker) localPart() string {
	return m.user() + m.pick("", "", "", "", "+news", "-news", "-request", "-daemon", "+a-b", ".x", "..x")
}

func (m siteMaker) domain() string {
	return m.pick("example.com", "example.com", "eu.example.com", "mail.example", "alias.example", "local.example", "far.test", "eu.far.test")
}

// addressKey returns a key of virtual(5) or relocated(5).
func (m siteMaker) addressKey() string {
	return m.pick(m.user()+"@"+m.domain(), m.user()+"@"+m.domain(), m.localPart()+"@"+m.domain(), m.localPart(), "@"+m.domain())
}

func (m siteMaker) members() string {
	return m.pick(m.localPart(), m.localPart()+"@"+m.domain(), m.user()+"@"+m.domain()+", "+m.localPart()+"@"+m.domain())
}

func (m siteMaker) transport() string {
	return m.pick("error:closed", "discard:", "retry:", "smtp:[far.test]", "lmtp:inet:store.test:24", "local:", "mailman:", "unknown:", ":")
}

// table returns up to count entries.
func (m siteMaker) table(count int, key, value func() string) string {
	var lines []string
	isUsed := map[string]bool{}
	for range m.IntN(count + 1) {
		if next := key(); !isUsed[next] {
			isUsed[next] = true
			lines = append(lines, next+" "+value())
		}
	}
	return strings.Join(lines, "\n")
}

func (m siteMaker) site() checktest.Site {
	transportKey := func() string {
		return m.pick(m.user()+"@"+m.domain(), m.localPart()+"@"+m.domain(), m.domain(), "."+m.domain(), ".test", m.pick("*", "test"))
	}
	aliasValue := func() string { return m.pick(m.members(), m.members(), "@"+m.domain()) }
	anything := func() string { return "x" }
	return checktest.Site{
		Params: checktest.Params{
			"recipient_delimiter":              m.pick("", "+", "-", "+-", "."),
			"owner_request_special":            m.pick("yes", "no"),
			"parent_domain_matches_subdomains": m.pick("", "relay_domains", "relay_domains, transport_maps"),
			"default_transport":                m.pick("smtp", "smtp", "smtp", "error:no mail to the outside"),
			"mailbox_transport":                m.pick("", "lmtp:inet:store.test:24"),
			"virtual_transport":                m.pick("virtual", "lmtp:inet:store.test:24"),
			"virtual_mailbox_base":             "/var/mail",
			"virtual_mailbox_domains":          "mail.example",
			"virtual_mailbox_maps":             "proxy:raft:mailboxes",
			"relay_recipient_maps":             m.pick("", "proxy:raft:listed", "proxy:raft:listed"),
			"local_recipient_maps":             m.pick("", "proxy:raft:listed"),
			"alias_maps":                       "texthash:/aliases",
			"virtual_alias_maps":               "proxy:raft:virtual",
			"relocated_maps":                   m.pick("proxy:raft:moved", "texthash:/moved"),
			"transport_maps":                   m.pick("proxy:raft:routes", "proxy:raft:patterns proxy:raft:routes"),
		},
		More: checktest.Texts{
			"virtual":   m.table(6, m.addressKey, aliasValue),
			"mailboxes": m.table(60, m.addressKey, anything),
			"listed":    m.table(60, m.addressKey, anything),
			"moved":     m.table(4, m.addressKey, anything),
			"routes":    m.table(6, transportKey, m.transport),
			"patterns":  fmt.Sprintf("/^%s/ %s", m.pick("a", "bob-", ".*@eu"), m.transport()),
		},
		Files: checktest.Texts{
			"/moved":   m.table(4, m.addressKey, anything),
			"/aliases": m.table(3, m.localPart, m.members),
		},
	}
}

// TestScreen_AgreesWithTracer ensures that the tracer finds no fault in an alias that the screen passes, and that the screen passes
// enough of the sound ones to be of use.
func TestScreen_AgreesWithTracer(t *testing.T) {
	t.Parallel()
	sound := 0
	passed := 0
	for seed := range uint64(testkit.Size(150, 5000)) {
		maker := siteMaker{Rand: rand.New(rand.NewPCG(seed, 0))}
		site := maker.site()
		_, tables := site.Open(t)
		inst := model.NewSite([]model.Description{site.Instance(t)}, nil).Instances[0]
		tracer := inst.TracerAt(tables.Table)
		passes := aliases.NewScreen(inst, tables.Table)

		for range 30 {
			member := maker.localPart() + "@" + maker.domain()
			fault := ""
			for _, dest := range tracer.Destinations(member) {
				if inst.FaultKind(dest) != "" || model.IsRefused(dest) {
					fault = dest.Reason
				}
			}
			if fault == "" {
				sound++
			}
			if !passes("new@example.com", member) {
				continue
			}
			passed++
			if fault != "" {
				t.Fatalf("seed %d: the screen passes %s, but the tracer says: %s\n%q", seed, member, fault, fmt.Sprint(site))
			}
		}
	}
	if passed < sound/2 {
		t.Errorf("the screen has passed only %d of %d sound aliases", passed, sound)
	}
}
