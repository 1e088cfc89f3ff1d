package plan

// A relay can learn of a new domain late: it may be cut off from the cluster or from its database, or smtpd(8) may remember an earlier
// answer. Postfix would then reject the mail for that domain, and the mail would bounce. So a migration adds the defer lookup, which turns
// a later rejection into a temporary error while the relay may have missed the domain:
//
//	before   smtpd_relay_restrictions = permit_mynetworks, reject_unauth_destination
//	after    smtpd_relay_restrictions = check_recipient_access proxy:raft:postraft.defer, permit_mynetworks, reject_unauth_destination
//
// This file decides whether a migration adds the lookup, and tells the operator. deferlookupedits.go makes the edits.
//
// The existing restrictions do not change. A revert finds the lookup by its name, so the record of the migration need not list it.

import (
	"fmt"
	"strings"

	"postraft/ops/adopt/internal/observe"
)

// addDeferLookups returns edits plus those that insert the defer lookup, and explains them in the plan. It does not modify edits.
// The result depends on the tables that postraft will serve, so call it after the steps that add tables to the plan.
func (b *builder) addDeferLookups(settings *observe.Settings, edits parameterEdits) parameterEdits {
	host := b.plan.Observed
	if host.RejectsStaleRecipients() {
		return edits // The operator prefers rejections to deferrals.
	}
	if !b.servesDomains() {
		return edits // Postfix does not learn its domains from postraft, so it cannot learn them late.
	}

	allEdits, changedParameters := insertDeferLookups(settings, edits)
	if len(changedParameters) == 0 {
		return edits // Each list that needs the lookup has it already.
	}
	if host.DeferLookupObstacle != "" { // The agent or the front end is too old to answer the lookup.
		b.wanted.addAdvice(adviceWithoutDeferLookup(host.DeferLookupObstacle))
		return edits
	}
	b.wanted.AddsDeferLookup = true
	b.wanted.Reasons = append(b.wanted.Reasons, reasonForDeferLookup(changedParameters))
	return allEdits
}

// adviceWithoutDeferLookup tells the operator how to get the lookup later. obstacle says what is too old, and how to upgrade it.
func adviceWithoutDeferLookup(obstacle string) string {
	return fmt.Sprintf("the lookup that keeps mail for a new domain from bouncing was not added, because %s; "+
		"then run: postraft adopt --apply --repair", obstacle)
}

// reasonForDeferLookup explains to the operator why some restriction lists are edited.
func reasonForDeferLookup(parameters []string) string {
	return fmt.Sprintf("a lookup is put before the restrictions in %s, so that mail for a new domain is deferred while this relay may "+
		"have missed that domain; the restrictions stay as they are", strings.Join(parameters, ", "))
}
