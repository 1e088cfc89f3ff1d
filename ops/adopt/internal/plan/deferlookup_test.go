package plan

import (
	"slices"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
)

const (
	relayList    = "smtpd_relay_restrictions"
	rejectUnauth = "reject_unauth_destination"
	deferUnauth  = "defer_unauth_destination"

	lookup    = "check_recipient_access proxy:raft:postraft.defer"
	protected = lookup + ", " + rejectUnauth
)

// hostServingDomains returns a migrated host whose list of domains is a raft table.
func hostServingDomains(t *testing.T, record string, lines ...string) *observe.Host {
	site := []string{"virtual_mailbox_domains = proxy:raft:t", "service submission inet n - n - - smtpd"}
	return migratedHost(t, "virtual_mailbox_domains hash:/t=t\n"+record, slices.Concat(site, lines)...)
}

// TestWanted_DeferLookup ensures that a migration puts the defer lookup at the head of the lists that need it, that a second run wants the
// same, and that a revert restores the previous value.
func TestWanted_DeferLookup(t *testing.T) {
	const option = "submission/inet/" + relayList
	const optionLookup = "check_recipient_access,proxy:raft:postraft.defer,"
	for name, test := range map[string]struct {
		param  string
		before string
		head   string   // what the migration puts before the value
		others []string // further lines of the configuration
	}{
		"with commas":       {param: relayList, before: "permit_mynetworks, " + rejectUnauth, head: lookup + ", "},
		"with blanks":       {param: relayList, before: "permit_auth_destination reject", head: lookup + " "},
		"after a comma":     {param: relayList, before: ", " + rejectUnauth, head: lookup + ", "},
		"in a class":        {param: "closed", before: rejectUnauth, head: lookup + ", ", others: []string{"smtpd_restriction_classes = closed"}},
		"behind a name":     {param: relayList, before: "${common}", head: lookup + ", ", others: []string{"common = " + rejectUnauth}},
		"under stress":      {param: relayList, before: "${stress?{" + rejectUnauth + "}:{" + deferUnauth + "}}", head: lookup + ", "},
		"in an option":      {param: option, before: "permit_sasl_authenticated," + rejectUnauth, head: optionLookup},
		"name in an option": {param: option, before: "$mua", head: optionLookup, others: []string{"mua = " + rejectUnauth}},
		"through an option": {
			param:  relayList,
			before: "$rule",
			head:   lookup + ", ",
			others: []string{"rule = " + deferUnauth, "submission/inet/rule = " + rejectUnauth},
		},
		"already temporary": {param: relayList, before: "permit_mynetworks " + deferUnauth},
		"only for logins":   {param: option, before: "permit_sasl_authenticated,reject"},
		"empty":             {param: relayList},
	} {
		t.Run(name, func(t *testing.T) {
			hostWith := func(record, value string) *observe.Host {
				return hostServingDomains(t, record, append([]string{test.param + " = " + value}, test.others...)...)
			}
			want := test.head + test.before
			first := mustWant(t, hostWith("", test.before))
			adopttest.WantEqual(t, "the value", first.Values[test.param], want)
			adopttest.WantEqual(t, "whether the plan explains it", len(first.Reasons) > 0, test.head != "")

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

// TestWanted_DeferLookupNeedsServedDomains ensures that the lookup is added only if postraft answers for a list of domains.
func TestWanted_DeferLookupNeedsServedDomains(t *testing.T) {
	for name, test := range map[string]struct {
		lines   []string
		options Options
		want    string
	}{
		"a file of domains":  {lines: []string{"relay_domains = hash:/a"}, want: protected},
		"a fallback copy":    {lines: []string{"relay_domains = " + sqlTable(t)}, want: protected},
		"domains in aliases": {lines: []string{"virtual_alias_maps = hash:/a", "default virtual_alias_domains = $virtual_alias_maps"}, want: protected},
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

// TestWanted_EarlierRestrictions ensures that a repair takes back only the word that a migration has recorded, and that main.cf has the
// defer lookup only while it is wanted and can be answered.
func TestWanted_EarlierRestrictions(t *testing.T) {
	const recorded = `deferred "smtpd_relay_restrictions" "reject_unauth_destination"`
	for name, test := range map[string]struct {
		record   string
		policy   string
		obstacle string
		before   string
		want     string
	}{
		"a recorded word":           {record: recorded, before: deferUnauth, want: protected},
		"the operator's word":       {before: deferUnauth, want: deferUnauth},
		"a recorded word, rejected": {record: recorded, policy: "reject", before: deferUnauth, want: rejectUnauth},
		"the lookup, rejected":      {policy: "reject", before: protected, want: rejectUnauth},
		"an old agent":              {record: recorded, obstacle: "it is old", before: deferUnauth, want: deferUnauth},
		"the lookup, old agent":     {obstacle: "it is old", before: protected, want: rejectUnauth},
	} {
		host := hostServingDomains(t, test.record, relayList+" = "+test.before)
		host.Agent.StaleRecipients = test.policy
		host.DeferLookupObstacle = test.obstacle
		wanted := mustWant(t, host)
		adopttest.WantEqual(t, name, wanted.Values[relayList], test.want)
		keepsWord := test.record != "" && test.want == deferUnauth
		adopttest.WantEqual(t, name+": whether the record keeps the word", len(wanted.Record.Deferrals) > 0, keepsWord)
	}
}

// TestWantedForManualEdits_DeferLookup ensures that a migration by hand adds the lookup too.
func TestWantedForManualEdits_DeferLookup(t *testing.T) {
	p := mustPlan(t, Options{}, "virtual_mailbox_domains = hash:/a", relayList+" = "+rejectUnauth)
	wanted := p.WantedForManualEdits(p.Shared())
	adopttest.WantEqual(t, "the value", wanted.Values[relayList], protected)
	adopttest.WantEqual(t, "whether it is a change", wanted.AddsDeferLookup, true)
}
