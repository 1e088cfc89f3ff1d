package plan

// A relay can learn of a new domain late: it may be cut off from the cluster or from its database, or smtpd(8) may remember an earlier
// answer. So if postraft serves a list of domains, a migration puts the defer lookup (package stale) before the restrictions that would
// reject the mail for such a domain:
//
//	before   smtpd_relay_restrictions = permit_mynetworks, reject_unauth_destination
//	after    smtpd_relay_restrictions = check_recipient_access proxy:raft:postraft.defer, permit_mynetworks, reject_unauth_destination
//
// The defer lookup turns a later rejection into a temporary error while the relay may have missed the domain. The existing restrictions
// do not change. A revert finds the lookup by its name, so the record of the migration need not list it.

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict/stale"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/restriction"
)

// parameterEdits has the new, unexpanded values of the parameters that a migration changes.
type parameterEdits = map[*observe.Parameter]string

// addDeferLookups returns edits plus those that insert the defer lookup, and explains them in the plan. It does not modify edits.
// The result depends on the tables that postraft will serve, so call it after the steps that add tables to the plan.
func (b *builder) addDeferLookups(settings *observe.Settings, edits parameterEdits) parameterEdits {
	host := b.plan.Observed
	if host.RejectsStaleRecipients() || !b.servesDomains() {
		return edits
	}
	allEdits, changed := insertDeferLookups(settings, edits)
	if len(changed) == 0 {
		return edits
	}
	if host.DeferLookupObstacle != "" { // The agent or the front end is too old to answer the lookup.
		b.wanted.addAdvice("the lookup that keeps mail for a new domain from bouncing was not added, because " + host.DeferLookupObstacle +
			"; then run: postraft adopt --apply --repair")
		return edits
	}
	b.wanted.AddsDeferLookup = true
	b.wanted.Reasons = append(b.wanted.Reasons, "a lookup is put before the restrictions in "+strings.Join(changed, ", ")+
		", so that mail for a new domain is deferred while this relay may have missed that domain; the restrictions stay as they are")
	return allEdits
}

// insertDeferLookups returns a copy of edits in which every restriction list that needs the defer lookup has it. It also returns the names
// of the parameters that it has changed.
func insertDeferLookups(settings *observe.Settings, edits parameterEdits) (allEdits parameterEdits, changed []string) {
	allEdits = parameterEdits{}
	maps.Copy(allEdits, edits)
	for _, view := range smtpdViews(settings) {
		// One insertion can fix several lists, because a list may include another as $name. So the search starts again after each.
		// The loop ends, because a list that begins with the lookup is not found again.
		for {
			parameter := firstLackingLookup(view, allEdits)
			if parameter == nil {
				break
			}
			allEdits[parameter] = withDeferLookup(parameter, valueAfterEdits(parameter, allEdits))
			changed = append(changed, parameter.String())
		}
	}
	return allEdits, changed
}

// firstLackingLookup returns the first parameter that needs the defer lookup and lacks it even after the edits, or nil.
func firstLackingLookup(view smtpdView, edits parameterEdits) *observe.Parameter {
	valueOf := func(name string) string {
		return view.expandedValue(name, edits)
	}
	for _, name := range restriction.LackingDeferLookup(valueOf) {
		if parameter := view.parameter(name); parameter != nil {
			return parameter
		}
	}
	return nil
}

// withDeferLookup returns the unexpanded value of a parameter with the defer lookup at its head, separated like its other restrictions.
func withDeferLookup(parameter *observe.Parameter, value string) string {
	hasBlanks := strings.ContainsAny(value, " \t")
	switch {
	case parameter.Service != "" && !hasBlanks: // An option -o can have white space only within braces.
		return observe.WithCommas(restriction.DeferLookup) + "," + value
	case hasBlanks && !strings.Contains(value, ","):
		return restriction.DeferLookup + " " + value
	default:
		return restriction.DeferLookup + ", " + value
	}
}

// servesDomains reports whether postraft answers for a table in a parameter such as relay_domains, once the migration is complete.
func (b *builder) servesDomains() bool {
	if slices.ContainsFunc(b.replaced, isDomainLookup) {
		return true
	}
	for _, t := range b.plan.Tables {
		// postraft appends an empty table to some parameters, only to return temporary errors. That table lists no domain.
		isEmptySentinel := stale.IsLastTable(t.MigratedTo)
		isMigrated := t.MigratedTo != "" && !isEmptySentinel
		hasFallback := b.wanted.Record.Fallbacks[t.Name.String()] != ""
		isServed := isMigrated || hasFallback || b.plan.hasTableAlias(t)
		if isServed && slices.ContainsFunc(t.Uses, isDomainLookup) {
			return true
		}
	}
	return false
}

// isDomainLookup reports whether Postfix looks up domains in a table. ReadThrough has all parameters that lead to the table. With
// "virtual_alias_domains = $virtual_alias_maps", a table in virtual_alias_maps therefore counts too.
func isDomainLookup(u *Use) bool {
	return slices.ContainsFunc(u.ReadThrough, func(parameter *observe.Parameter) bool {
		return catalog.Named(parameter.Name).Role == catalog.Domains
	})
}
