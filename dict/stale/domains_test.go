package stale_test

import (
	"slices"
	"testing"
	"time"

	"postraft/dict/stale"
)

// A domainSite is one state of a relay. It is the tables, their history and their servers.
type domainSite struct {
	staleTable    string
	missedTable   string   // has had a miss in an outage
	workingServer string   // the table whose server works
	onServer      []string // the domains that this server has
}

func (domainSite) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	entries := map[string][]string{"relays": {"relay.test", "fresh.test"}, "boxes": {"box.test"}}
	return nil, slices.Contains(entries[table], string(key)), nil
}

func (s domainSite) IsStale(table string) bool {
	return table == s.staleTable
}

func (domainSite) IsNew(_ string, domain []byte) bool {
	return string(domain) == "fresh.test"
}

func (s domainSite) HasRecentFallbackMiss(table string) bool {
	return table == s.missedTable
}

func (s domainSite) ConfirmsAbsence(table string, domain []byte) bool {
	return table == s.workingServer && !slices.Contains(s.onServer, string(domain))
}

// TestRule_MayHaveMissedDomain ensures that the defer lookup finds a recipient only if its domain is new, or may be missing from a list.
func TestRule_MayHaveMissedDomain(t *testing.T) {
	relays := stale.DomainPattern{RaftTable: "relays", Subdomains: true}
	boxes := stale.DomainPattern{RaftTable: "boxes"}
	rule := &stale.Rule{Domains: &stale.Domains{
		Lists:        []stale.DomainList{{{Names: []string{"local.test"}}}, {relays}, {boxes}},
		RaftPatterns: []stale.DomainPattern{relays, boxes},
	}}
	for name, test := range map[string]struct {
		site      domainSite
		recipient string
		want      bool
	}{
		"foreign and healthy":      {recipient: "a@far.test"},
		"known and healthy":        {recipient: "a@box.test"},
		"new":                      {recipient: "a@Fresh.test", want: true},
		"below a new domain":       {recipient: "a@sub.fresh.test", want: true},
		"foreign and stale":        {site: domainSite{staleTable: "boxes"}, recipient: "a@far.test", want: true},
		"another table is stale":   {site: domainSite{staleTable: "clients"}, recipient: "a@far.test"},
		"known and stale":          {site: domainSite{staleTable: "boxes"}, recipient: `"a@far.test"@BOX.test`},
		"known in main.cf":         {site: domainSite{staleTable: "boxes"}, recipient: "a@local.test"},
		"below a known domain":     {site: domainSite{staleTable: "boxes"}, recipient: "a@sub.relay.test"},
		"below an exact domain":    {site: domainSite{staleTable: "boxes"}, recipient: "a@sub.box.test", want: true},
		"stale beside its server":  {site: domainSite{staleTable: "boxes", workingServer: "boxes"}, recipient: "a@far.test"},
		"during an outage":         {site: domainSite{missedTable: "boxes"}, recipient: "a@far.test", want: true},
		"foreign after the outage": {site: domainSite{missedTable: "boxes", workingServer: "boxes"}, recipient: "a@far.test"},
		"only on the server": {
			site:      domainSite{missedTable: "relays", workingServer: "relays", onServer: []string{"far.test"}},
			recipient: "a@sub.far.test",
			want:      true,
		},
	} {
		if got := rule.MayHaveMissedDomain([]byte(test.recipient), test.site, test.site, test.site); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// TestRule_UnknownDomains ensures that the defer lookup finds every recipient while nothing is known about the domains.
func TestRule_UnknownDomains(t *testing.T) {
	for _, rule := range []*stale.Rule{nil, {}} {
		if !rule.MayHaveMissedDomain([]byte("a@box.test"), domainSite{}, domainSite{}, domainSite{}) {
			t.Errorf("the rule %+v lets Postfix reject", rule)
		}
	}
}

// TestNewDomains_Has ensures that a stored domain is new for three hours, and only in its own table.
func TestNewDomains_Has(t *testing.T) {
	now := time.Now()
	stored := stale.NewDomains{
		"relays":   {"new.test": now.Add(-2 * time.Hour), "old.test": now.Add(-4 * time.Hour)},
		"patterns": {stale.AnyDomain: now},
	}
	for _, test := range []struct {
		table  string
		domain string
		want   bool
	}{
		{table: "relays", domain: "new.test", want: true},
		{table: "relays", domain: "old.test"},
		{table: "boxes", domain: "new.test"},
		{table: "patterns", domain: "any.test", want: true},
	} {
		if got := stored.Has(test.table, []byte(test.domain)); got != test.want {
			t.Errorf("%s in %s: got %v, want %v", test.domain, test.table, got, test.want)
		}
	}
}
