package staleness_test

import (
	"errors"
	"strings"
	"testing"

	"postraft/dict/stale"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/staleness"
)

// addition returns an edit that adds one key to a table.
func addition(table, added string) stale.Edit {
	lookup := func(key []byte) ([]byte, bool) { return nil, string(key) == added }
	return stale.Edit{Table: table, Path: "/etc/postfix/" + table, Lookup: lookup}
}

// missesOf returns some misses of one search, each of which is written as TABLE:KEY.
func missesOf(search *stale.Search, text string) []stale.Miss {
	var misses []stale.Miss
	for _, word := range strings.Fields(text) {
		table, key, _ := strings.Cut(word, ":")
		misses = append(misses, stale.Miss{Table: "raft:" + table, RaftTable: table, Key: []byte(key), Search: search})
	}
	return misses
}

// defers reports whether one of some misses gets RETRY.
func (r *relay) defers(misses []stale.Miss) bool {
	for _, miss := range misses {
		if errors.Is(r.guard.CheckMiss(staleness.OwnSockets, miss), stale.ErrUnknownRecipient) {
			return true
		}
	}
	return false
}

// TestGuard_Edits ensures that an edit defers only the recipients that it adds, and only if Postfix would reject them.
func TestGuard_Edits(t *testing.T) {
	r := startRelay(t, siteConfig(t), staleness.Defer)
	opstest.Import(t, r.Node, "domains", opstest.Pairs("relay.test", "x"))
	opstest.Import(t, r.Node, "recipients", opstest.Pairs("ann@relay.test", "x"))
	for _, test := range []struct {
		edit   stale.Edit
		misses string
		want   bool
	}{
		{edit: addition("aliases", "jobs@alias.test"), misses: "aliases:jobs@alias.test aliases:@alias.test", want: true},
		{edit: addition("aliases", "jobs@alias.test"), misses: "aliases:nobody@alias.test aliases:@alias.test"},
		{edit: addition("aliases", "jobs@far.test"), misses: "aliases:jobs@far.test aliases:@far.test"},
		{edit: addition("aliases", "ann@relay.test"), misses: "aliases:ann@relay.test aliases:@relay.test"},
		{edit: addition("recipients", "kim@relay.test"), misses: "aliases:kim@relay.test aliases:@relay.test"},
		{edit: addition("recipients", "kim@relay.test"), misses: "recipients:kim@relay.test recipients:@relay.test", want: true},
		{edit: addition("access", "kim@relay.test"), misses: "access:kim@relay.test recipients:kim@relay.test recipients:@relay.test"},
	} {
		r.guard.SetEdits([]stale.Edit{test.edit})
		if got := r.defers(missesOf(&stale.Search{}, test.misses)); got != test.want {
			t.Errorf("after an edit of %s, %s: deferred is %t, want %t", test.edit.Table, test.misses, got, test.want)
		}
	}

	r.guard.SetEdits([]stale.Edit{addition("aliases", "jobs@alias.test")})
	search := &stale.Search{}
	others := missesOf(search, "aliases:Nobody+x@alias.test aliases:nobody@alias.test aliases:@alias.test aliases:ann@relay.test")
	if allocations := testing.AllocsPerRun(100, func() { r.defers(others) }); allocations > 0 {
		t.Errorf("the misses of other recipients allocate %v times", allocations)
	}

	r.defers(missesOf(search, "aliases:jobs@alias.test"))
	r.guard.SetEdits(nil)
	if !r.defers(missesOf(search, "aliases:@alias.test")) {
		t.Error("a merge between two lookups rejects the recipient")
	}
}

// TestGuard_EditOfMember ensures that an edit does not stop the mail of a list which names the added address.
func TestGuard_EditOfMember(t *testing.T) {
	r := startRelay(t, siteConfig(t), staleness.Defer)
	opstest.Import(t, r.Node, "domains", opstest.Pairs("relay.test", "x"))
	opstest.Import(t, r.Node, "aliases", opstest.Pairs("alias.test", "x", "example.com", "x",
		"team@alias.test", "Jobs@alias.test, desk, ann+cv@alias.test, kim@relay.test"))
	for _, test := range []struct {
		added, misses string
		want          bool
	}{
		{added: "jobs@alias.test", misses: "aliases:jobs@alias.test aliases:@alias.test"},
		{added: "jobs@alias.test", misses: "aliases:jobs+x@alias.test aliases:jobs@alias.test aliases:@alias.test"},
		{added: "desk@example.com", misses: "aliases:desk@example.com aliases:desk aliases:@example.com"},
		{added: "ann@alias.test", misses: "aliases:ann+cv@alias.test aliases:ann@alias.test aliases:@alias.test"},
		{added: "ann@alias.test", misses: "aliases:ann@alias.test aliases:@alias.test", want: true},
		{added: "@alias.test", misses: "aliases:jobs@alias.test aliases:@alias.test"},
		{added: "@alias.test", misses: "aliases:other@alias.test aliases:@alias.test", want: true},

		// Only smtpd(8) searches relay_recipient_maps, so RETRY there cannot affect the list.
		{added: "kim@relay.test", misses: "aliases:kim@relay.test recipients:kim@relay.test recipients:@relay.test", want: true},
	} {
		r.guard.SetEdits([]stale.Edit{addition("aliases", test.added)})
		if got := r.defers(missesOf(&stale.Search{}, test.misses)); got != test.want {
			t.Errorf("after the addition of %s, %s: deferred is %t, want %t", test.added, test.misses, got, test.want)
		}
	}
}

// TestGuard_ImpactOf ensures that a deferral is promised only if Postfix defers.
func TestGuard_ImpactOf(t *testing.T) {
	t.Parallel()
	newDomain := addition("domains", "new.test")
	newDomain.AddsDomain = true
	rejectsDomains := opstest.SiteMainCF + "smtpd_relay_restrictions = permit_mynetworks, reject_unauth_destination\n"
	for name, test := range map[string]struct {
		mainCF string
		policy staleness.Policy
		edit   stale.Edit
		want   api.Impact
	}{
		"alias":           {mainCF: opstest.SiteMainCF, policy: staleness.Defer, edit: addition("aliases", "a"), want: api.ImpactNewDeferred},
		"rejected alias":  {mainCF: opstest.SiteMainCF, policy: staleness.Reject, edit: addition("aliases", "a"), want: api.ImpactRejected},
		"blocklist":       {mainCF: opstest.SiteMainCF, policy: staleness.Reject, edit: addition("clients", "a"), want: api.ImpactOutdated},
		"domain":          {mainCF: opstest.SiteMainCF, policy: staleness.Defer, edit: newDomain, want: api.ImpactNewDeferred},
		"rejected domain": {mainCF: rejectsDomains, policy: staleness.Defer, edit: newDomain, want: api.ImpactRejected},
	} {
		r := startRelay(t, opstest.PostfixConfig(t, test.mainCF, opstest.SiteMasterCF), test.policy)
		if got := r.guard.ImpactOf(test.edit); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
