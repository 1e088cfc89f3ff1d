package staleness_test

import (
	"testing"

	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/staleness"
	"postraft/ops/staleness/newdomains"
)

// noServers is the stale.DomainServers of a relay without a database.
type noServers struct{}

func (noServers) HasRecentFallbackMiss(string) bool {
	return false
}

func (noServers) ConfirmsAbsence(string, []byte) bool {
	return false
}

func (r *relay) expectDeferLookup(t *testing.T, recipient string, want bool) {
	t.Helper()
	if got := r.guard.MayHaveMissedDomain(staleness.OwnSockets, []byte(recipient), noServers{}); got != want {
		t.Errorf("the defer lookup of %s: got %v, want %v", recipient, got, want)
	}
}

// TestGuard_DeferLookup ensures that the defer lookup finds a foreign domain only while a list of domains is stale, and a known one only
// while it is new.
func TestGuard_DeferLookup(t *testing.T) {
	t.Parallel()
	r := startRelay(t, siteConfig(t), staleness.Defer)
	opstest.Import(t, r.Node, "domains", opstest.Pairs("relay.test", "OK"))
	r.guard.UpdateNewDomains(r.FSM().State())
	r.expectDeferLookup(t, "a@far.test", false)

	r.imports.Store(&[]api.StaleTable{{Table: "recipients"}})
	r.expectDeferLookup(t, "a@far.test", false)
	r.imports.Store(&[]api.StaleTable{{Table: "domains"}})
	r.expectDeferLookup(t, "a@far.test", true)
	r.expectDeferLookup(t, "a@alias.test", false)
	r.imports.Store(new([]api.StaleTable))

	opstest.Import(t, r.Node, "domains", opstest.Pairs("new.test", "OK", "relay.test", "OK"))
	r.expectDeferLookup(t, "a@new.test", true)
	r.expectDeferLookup(t, "a@relay.test", false)
}

// TestGuard_DeferLookupWithPolicyReject ensures that stale_recipients = reject turns the defer lookup off, also for the standby.
func TestGuard_DeferLookupWithPolicyReject(t *testing.T) {
	t.Parallel()
	r := startRelay(t, siteConfig(t), staleness.Reject)
	r.isCutOff.Store(true)
	r.expectDeferLookup(t, "a@far.test", false)
	if domains := r.guard.Rule(staleness.OwnSockets).Domains; domains == nil || len(domains.RaftPatterns) > 0 {
		t.Errorf("the standby gets %+v", domains)
	}
}

// TestGuard_NewDomainsAfterRestart ensures that a restart makes no domain new, except those that were added while the agent was down.
func TestGuard_NewDomainsAfterRestart(t *testing.T) {
	t.Parallel()
	dir := siteConfig(t)
	r := startRelay(t, dir, staleness.Defer)
	opstest.Import(t, r.Node, "domains", opstest.Pairs("relay.test", "OK"))
	r.guard.UpdateNewDomains(r.FSM().State())
	opstest.Import(t, r.Node, "domains", opstest.Pairs("before.test", "OK", "relay.test", "OK"))
	state := r.FSM().State()
	previous := staleness.PreviousRun{NewDomains: r.guard.UpdateNewDomains(state), Index: state.Index}
	opstest.Import(t, r.Node, "domains", opstest.Pairs("before.test", "OK", "meanwhile.test", "OK", "relay.test", "OK"))

	r.startGuard(t, dir, staleness.Defer, previous)
	r.expectDeferLookup(t, "a@meanwhile.test", true)
	r.guard.UpdateNewDomains(r.FSM().State())
	r.expectDeferLookup(t, "a@before.test", true)
	r.expectDeferLookup(t, "a@meanwhile.test", true)
	r.expectDeferLookup(t, "a@relay.test", false)
}

// TestGuard_NewDomainsAfterSMTPRestart ensures that a domain stops being new when smtpd(8) has restarted with it, also for the standby.
func TestGuard_NewDomainsAfterSMTPRestart(t *testing.T) {
	t.Parallel()
	r := startRelay(t, siteConfig(t), staleness.Defer)
	opstest.Import(t, r.Node, "domains", opstest.Pairs("relay.test", "OK"))
	r.guard.UpdateNewDomains(r.FSM().State())
	opstest.Import(t, r.Node, "domains", opstest.Pairs("new.test", "OK", "relay.test", "OK"))
	table, _ := r.FSM().State().Table("domains")

	r.guard.SetListsKnownToSMTPD(newdomains.Lists{"domains": {Table: table}})
	if saved := r.guard.UpdateNewDomains(r.FSM().State()); len(saved) > 0 {
		t.Errorf("the standby gets %v", saved)
	}
	r.expectDeferLookup(t, "a@new.test", false)

	opstest.Import(t, r.Node, "domains", opstest.Pairs("later.test", "OK", "new.test", "OK", "relay.test", "OK"))
	r.expectDeferLookup(t, "a@later.test", true)
	if saved := r.guard.UpdateNewDomains(r.FSM().State()); !saved.Has("domains", []byte("later.test")) {
		t.Errorf("the standby gets %v", saved)
	}

	r.guard.SetListsKnownToSMTPD(nil)
	r.expectDeferLookup(t, "a@new.test", true)
}
