package plan

import (
	"slices"
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
)

const (
	rejectUnauth = "reject_unauth_destination"
	deferUnauth  = "defer_unauth_destination"
)

// TestWanted_Deferrals ensures that a migration replaces reject_unauth_destination exactly where main.cf enforces it, that a second run
// wants the same, and that a revert restores the previous value.
func TestWanted_Deferrals(t *testing.T) {
	const relay = "smtpd_relay_restrictions"
	for name, test := range map[string]struct {
		param  string
		before string
		want   string   // empty if the value stays
		others []string // further lines of the configuration
	}{
		"in a list":     {param: relay, before: "permit_mynetworks," + rejectUnauth, want: "permit_mynetworks," + deferUnauth},
		"in upper case": {param: "smtpd_recipient_restrictions", before: strings.ToUpper(rejectUnauth), want: deferUnauth},
		"in a class":    {param: "closed", before: rejectUnauth, want: deferUnauth, others: []string{"smtpd_restriction_classes = closed"}},
		"behind a name": {param: "common", before: rejectUnauth, want: deferUnauth, others: []string{relay + " = ${common}"}},
		"in a condition": {
			param:  relay,
			before: "${stress?{" + rejectUnauth + "}:{" + deferUnauth + "}}",
			want:   "${stress?{" + deferUnauth + "}:{" + deferUnauth + "}}",
		},
		"beside a warning": {
			param:  relay,
			before: "warn_if_reject " + rejectUnauth + " " + rejectUnauth,
			want:   "warn_if_reject " + rejectUnauth + " " + deferUnauth,
		},
		"after a warning elsewhere": {param: "common", before: rejectUnauth, others: []string{relay + " = warn_if_reject $common"}},
		"in an inline table":        {param: relay, before: "check_client_access inline:{ a = " + rejectUnauth + " }"},
		"in a longer word":          {param: relay, before: "my-" + rejectUnauth},
		"in an option":              {param: "submission/inet/" + relay, before: rejectUnauth},
		"only for an option":        {param: "mua", before: rejectUnauth, others: []string{"submission/inet/" + relay + " = $mua"}},
		"with a temporary code":     {param: relay, before: rejectUnauth, others: []string{"relay_domains_reject_code = 450"}},
		"with such a code in an option": {
			param:  relay,
			before: rejectUnauth,
			others: []string{"smtp/inet/relay_domains_reject_code = 450"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			hostWith := func(record, value string) *observe.Host {
				lines := slices.Concat(test.others, []string{"virtual_mailbox_domains = proxy:raft:t", test.param + " = " + value})
				return migratedHost(t, "virtual_mailbox_domains hash:/t=t\n"+record, lines...)
			}
			want := test.want
			if want == "" {
				want = test.before
			}
			first := mustWant(t, hostWith("", test.before))
			adopttest.WantEqual(t, "the value", first.Values[test.param], want)
			adopttest.WantEqual(t, "whether the plan explains it", len(first.Reasons) > 0, test.want != "")

			migrated := hostWith(string(first.Record.Bytes()), want)
			second := mustWant(t, migrated)
			adopttest.WantEqual(t, "the value after a second run", second.Values[test.param], want)
			adopttest.WantList(t, "the reasons of a second run", second.Reasons, nil)

			migrated.Record = second.Record
			revert, err := ForRevert(migrated, Options{})
			adopttest.Must(t, err)
			adopttest.WantEqual(t, "the value after a revert", revert.Wanted().Values[test.param], test.before)
		})
	}
}

// TestWanted_DeferralNeedsServedDomains ensures that the restriction is replaced only if postraft answers for a list of domains.
func TestWanted_DeferralNeedsServedDomains(t *testing.T) {
	for name, test := range map[string]struct {
		lines   []string
		options Options
		want    string
	}{
		"a file of domains":  {lines: []string{"relay_domains = hash:/a"}, want: deferUnauth},
		"a fallback copy":    {lines: []string{"relay_domains = " + sqlTable(t)}, want: deferUnauth},
		"domains in aliases": {lines: []string{"virtual_alias_maps = hash:/a", "default virtual_alias_domains = $virtual_alias_maps"}, want: deferUnauth},
		"only aliases":       {lines: []string{"virtual_alias_maps = hash:/a", "virtual_alias_domains = a.test"}, want: rejectUnauth},
		"an excepted file":   {lines: []string{"relay_domains = hash:/a"}, options: Options{Except: []string{"a"}}, want: rejectUnauth},
	} {
		p := mustPlanForApply(t, unmigratedHost(t, append(test.lines, "smtpd_relay_restrictions = "+rejectUnauth)...), test.options)
		for _, table := range p.Shared() {
			if table.Name.Type == "mysql" {
				table.exclude("its query cannot be listed", "")
			}
		}
		p.planFallbacks()
		adopttest.WantEqual(t, name, p.Wanted(p.Shared()).Values["smtpd_relay_restrictions"], test.want)
	}
}

// TestWanted_DeferralAfterEdits ensures that the operator's word comes back from an edited list, also for stale_recipients = reject.
func TestWanted_DeferralAfterEdits(t *testing.T) {
	const param = "smtpd_relay_restrictions"
	host := migratedHost(t, `deferred "smtpd_relay_restrictions" "reject_unauth_destination"`,
		"virtual_mailbox_domains = proxy:raft:t", param+" = permit_sasl_authenticated, "+deferUnauth)
	host.Agent.StaleRecipients = "reject"
	adopttest.WantEqual(t, param, mustWant(t, host).Values[param], "permit_sasl_authenticated, "+rejectUnauth)
}

// TestWantedForManualEdits_Deferral ensures that a migration by hand replaces the restriction too.
func TestWantedForManualEdits_Deferral(t *testing.T) {
	p := mustPlan(t, Options{}, "virtual_mailbox_domains = hash:/a", "smtpd_relay_restrictions = "+rejectUnauth)
	wanted := p.WantedForManualEdits(p.Shared())
	adopttest.WantEqual(t, "the value", wanted.Values["smtpd_relay_restrictions"], deferUnauth)
	adopttest.WantEqual(t, "the new deferrals", len(wanted.NewDeferrals), 1)
}
