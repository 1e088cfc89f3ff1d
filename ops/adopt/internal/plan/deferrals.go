package plan

// A relay can learn of a new domain late: it may be cut off from the cluster or from its database, or smtpd(8) may remember an earlier
// answer. postraft cannot defer the lookup of an unknown domain, because Postfix also looks up the domain of every sender. So if postraft
// serves a list of domains, a migration makes Postfix itself defer the mail for unknown domains, as it does by default:
//
//	before   smtpd_relay_restrictions = permit_mynetworks, reject_unauth_destination   554 Relay access denied
//	after    smtpd_relay_restrictions = permit_mynetworks, defer_unauth_destination    454 Relay access denied
//
// The options -o in master.cf stay as they are. They belong to services such as submission, whose users should see an error at once.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict/stale"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/postfix/catalog"
)

// addDeferrals returns edited with the values that get defer_unauth_destination, and records those changes in b.wanted. edited has the
// new unexpanded values of some parameters in settings, and is not modified. Whether there are any deferrals depends on the tables that
// postraft serves, so call it after the steps that add tables to b.
func (b *builder) addDeferrals(settings *observe.Settings, edited map[*observe.Parameter]string) map[*observe.Parameter]string {
	if b.plan.Observed.RejectsStaleRecipients() || !b.servesDomains() || !hasPermanentRejectCode(settings) {
		return edited
	}
	values := maps.Clone(edited)
	var changedParams []string
	for _, parameter := range settings.Parameters {
		if parameter.Service != "" {
			continue
		}
		before := cmp.Or(edited[parameter], parameter.Raw)
		after := withDeferrals(settings, parameter.Name, before)
		if after == before {
			continue
		}
		values[parameter] = after
		deferral := migration.NewDeferral(parameter.Name, before)
		b.wanted.Record.SetDeferral(deferral)

		// A repeated migration derives the same edits again, so only those that are not yet on disk are explained to the operator.
		if enforcesRejectUnauth(b.plan.Observed.Settings, parameter.Name) {
			b.wanted.NewDeferrals = append(b.wanted.NewDeferrals, deferral)
			changedParams = append(changedParams, parameter.Name)
		}
	}
	if len(changedParams) > 0 {
		b.wanted.Reasons = append(b.wanted.Reasons, fmt.Sprintf("%s becomes %s in %s, so that mail for a domain that this relay does not "+
			"know yet is deferred, and does not bounce; an attempt to relay then gets a temporary error too",
			migration.RejectUnauth, migration.DeferUnauth, strings.Join(changedParams, " and ")))
	}
	return values
}

// servesDomains reports whether postraft answers for a table in a parameter such as relay_domains, once the migration is complete.
func (b *builder) servesDomains() bool {
	if slices.ContainsFunc(b.replaced, isDomainLookup) {
		return true
	}
	for _, t := range b.plan.Tables {
		isMigrated := t.MigratedTo != "" && !stale.IsLastTable(t.MigratedTo) // A last table is empty, so it lists no domain.
		hasFallback := b.wanted.Record.Fallbacks[t.Name.String()] != ""
		isServed := isMigrated || hasFallback || b.plan.hasTableAlias(t)
		if isServed && slices.ContainsFunc(t.Uses, isDomainLookup) {
			return true
		}
	}
	return false
}

// isDomainLookup reports whether Postfix looks up domains in a table. It may reach the table through another parameter, as with
// "virtual_alias_domains = $virtual_alias_maps".
func isDomainLookup(u *Use) bool {
	return slices.ContainsFunc(u.ReadThrough, func(parameter *observe.Parameter) bool {
		return catalog.Named(parameter.Name).Role == catalog.Domains
	})
}

// hasPermanentRejectCode reports whether relay_domains_reject_code is 5xx for all services. defer_unauth_destination replies with that
// code minus 100, so it would turn 450 into the invalid reply 350.
func hasPermanentRejectCode(settings *observe.Settings) bool {
	for _, parameter := range settings.Parameters {
		if parameter.Name == "relay_domains_reject_code" && !strings.HasPrefix(parameter.Expanded, "5") {
			return false
		}
	}
	return true
}
