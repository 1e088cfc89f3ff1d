package aliases_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/dict/mailaddr"
	"postraft/ops/check"
	"postraft/ops/check/internal/aliases"
	"postraft/ops/check/internal/checktest"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

// auditedSite returns a random site with the features that only the audit screen follows.
func (m siteMaker) auditedSite() checktest.Site {
	site := m.site()
	maps.Copy(site.Params, checktest.Params{
		"default_transport":              m.pick("smtp", "discard:", "error:no mail to the outside"),
		"virtual_transport":              m.pick("virtual", "lmtp:inet:store.test:24", "discard:", "error:closed"),
		"mailbox_transport":              m.pick("", "", "lmtp:inet:store.test:24", "discard:"),
		"myorigin":                       m.pick("local.example", "mail.example"),
		"propagate_unmatched_extensions": m.pick("", "canonical, virtual", "canonical, virtual, alias"),
		"canonical_maps":                 m.pick("", "", "proxy:raft:canonical", "proxy:raft:canonical", "proxy:raft:missing"),
		"canonical_classes":              m.pick("envelope_recipient", "envelope_recipient", "envelope_sender"),
		"smtp_generic_maps":              m.pick("", "", "", "", "proxy:raft:canonical", "proxy:raft:missing"),
		"virtual_alias_maps":             "proxy:raft:virtual proxy:raft:more1 proxy:raft:more2 proxy:raft:more3",
	})
	plainMembers := func() string {
		return m.pick(m.user(), m.user()+"@"+m.domain(), m.user()+", "+m.user()+"@"+m.domain(), m.members())
	}
	localName := func() string { return m.pick(m.user(), m.user(), "owner-"+m.user(), m.localPart()) }
	for _, name := range []string{"more1", "more2", "more3"} {
		site.More[name] = m.table(3, m.addressKey, plainMembers)
	}
	site.More["canonical"] = m.table(4, m.addressKey, plainMembers)
	site.Files["/aliases"] = m.table(8, localName, plainMembers)
	return site
}

// reportableFault returns what an audit would have to report about the mail for a recipient, or "".
func reportableFault(inst *model.Instance, tracer route.Tracer, recipient string) string {
	for _, dest := range tracer.Destinations(recipient) {
		domain, _ := tracer.Classify(mailaddr.Domain(dest.Address))
		isLost := model.IsRefused(dest) && dest.Cause != route.CauseDiscarded && domain.Class != ""
		isUndecided := dest.Status == route.StatusUnknown || dest.Cause == route.CauseLookupFailure
		if inst.FaultKind(dest) != "" || isLost || isUndecided {
			return dest.Reason
		}
	}
	return ""
}

// TestAuditScreen_AgreesWithTracer ensures that a trace finds nothing to report about a recipient that the audit screen passes, and that
// the screen passes enough of the valid ones to be of use.
func TestAuditScreen_AgreesWithTracer(t *testing.T) {
	t.Parallel()
	valid := 0
	passed := 0
	for seed := range uint64(testkit.Size(100, 3000)) {
		maker := siteMaker{Rand: rand.New(rand.NewPCG(seed, 0))}
		site := maker.auditedSite()
		_, tables := site.Open(t)
		inst := model.NewSite([]model.Description{site.Instance(t)}, nil).Instances[0]
		passes := aliases.NewAuditScreen(inst, tables.Table)

		for range 60 {
			recipient := maker.localPart() + "@" + maker.pick(maker.domain(), "local.example")
			// A new cache keeps the reference independent of all earlier traces.
			fault := reportableFault(inst, inst.TracerAt(tables.Table).WithListCache(), recipient)
			if fault == "" {
				valid++
			}
			if !passes(recipient) {
				continue
			}
			passed++
			if fault != "" {
				t.Fatalf("seed %d: the screen passes %s, but the tracer says: %s\n%q", seed, recipient, fault, fmt.Sprint(site))
			}
		}
	}
	if passed < valid/3 {
		t.Errorf("the screen has passed only %d of %d valid recipients", passed, valid)
	}
}

// numberedLines returns a table with count entries. Each # in the template stands for the number of an entry.
func numberedLines(template string, count int) string {
	var text strings.Builder
	for i := range count {
		text.WriteString(strings.ReplaceAll(template, "#", fmt.Sprint(i)) + "\n")
	}
	return text.String()
}

// TestAudit_TracesFewAliases ensures that an audit does not trace each entry of a large valid table. It counts the lookups of a table in
// mydestination, which every trace makes, whereas the screens make them once for each domain.
func TestAudit_TracesFewAliases(t *testing.T) {
	t.Parallel()
	const count = 2000
	for name, test := range map[string]struct{ parameter, value, entry string }{
		"discarded":     {parameter: "default_transport", value: "discard:", entry: "alias#@alias.example user#@far.test"},
		"account":       {parameter: "default_transport", value: "smtp", entry: "alias#@alias.example root@local.example"},
		"local aliases": {parameter: "alias_maps", value: "proxy:raft:large", entry: "alias# user#@far.test"},
		"BCC":           {parameter: "recipient_bcc_maps", value: "proxy:raft:large", entry: "user#@alias.example copy#@far.test"},
	} {
		site := checktest.Site{
			Params: checktest.Params{"mydestination": "texthash:/counted local.example"},
			More:   checktest.Texts{"large": numberedLines(test.entry, count)},
			Files:  checktest.Texts{"/counted": "other.example x"},
		}
		if test.value != "proxy:raft:large" {
			site.Params["virtual_alias_maps"] = "proxy:raft:large"
		}
		site.Params[test.parameter] = test.value
		_, tables := site.Open(t)

		lookups := 0
		described := site.Instance(t)
		lookup := described.Tracer.Lookup
		described.Tracer.Lookup = func(query route.Query) (route.Answer, error) {
			if query.Table == "texthash:/counted" {
				lookups++
			}
			return lookup(query)
		}
		report := check.Audit(t.Context(), model.NewSite([]model.Description{described}, nil), tables.Table, []string{"large"})
		if lookups == 0 || lookups > count/4 || report.Checked.Entries != count || report.Unchecked > 0 {
			t.Errorf("%s: %d lookups for %d entries; the report is %+v", name, lookups, count, report)
		}
	}
}
