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
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/dict/stale"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/restriction"
)

// addDeferrals replaces reject_unauth_destination in the parameters of main.cf, and stores the results in values. values has the
// unexpanded values of those parameters in settings whose tables were replaced. addDeferrals must follow the replacement of the tables.
func (b *builder) addDeferrals(settings *observe.Settings, values map[*observe.Parameter]string) {
	observed := b.plan.Observed
	if observed.RejectsStaleRecipients() || !b.servesDomains() || !hasPermanentRejectCode(settings) {
		return
	}
	var changed []string
	for _, parameter := range settings.Parameters {
		if parameter.Service != "" {
			continue
		}
		before := cmp.Or(values[parameter], parameter.Raw)
		after := withDeferrals(settings, parameter.Name, before)
		if after == before {
			continue
		}
		values[parameter] = after
		deferral := migration.NewDeferral(parameter.Name, before)
		b.wanted.Record.SetDeferral(deferral)

		// A repeated migration derives the same value again, which is no news to the operator.
		onDisk := observed.Settings.Parameter(parameter.Name).Raw
		if withDeferrals(observed.Settings, parameter.Name, onDisk) != onDisk {
			b.wanted.NewDeferrals = append(b.wanted.NewDeferrals, deferral)
			changed = append(changed, parameter.Name)
		}
	}
	if len(changed) > 0 {
		b.wanted.Reasons = append(b.wanted.Reasons, fmt.Sprintf("%s becomes %s in %s, so that mail for a domain that this relay does not "+
			"know yet is deferred, and does not bounce; an attempt to relay then gets a temporary error too",
			migration.RejectUnauth, migration.DeferUnauth, strings.Join(changed, " and ")))
	}
}

// servesDomains reports whether postraft answers for a table in a parameter such as relay_domains, once the migration is complete.
func (b *builder) servesDomains() bool {
	served := slices.Clone(b.replaced)
	for _, t := range b.plan.Tables {
		isMigrated := t.MigratedTo != "" && !stale.IsLastTable(t.MigratedTo)
		hasFallback := b.wanted.Record.Fallbacks[t.Name.String()] != ""
		if isMigrated || hasFallback || b.plan.hasTableAlias(t) {
			served = append(served, t.Uses...)
		}
	}
	listsDomains := func(parameter *observe.Parameter) bool { return catalog.Named(parameter.Name).Role == catalog.Domains }
	return slices.ContainsFunc(served, func(u *Use) bool { return slices.ContainsFunc(u.ReadThrough, listsDomains) })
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

// withDeferrals returns the unexpanded value of a parameter, with defer_unauth_destination wherever smtpd(8) enforces
// reject_unauth_destination.
//
// The same text can also be the entry of an inline table, or follow a warn_if_reject in another parameter. To tell these cases apart, each
// occurrence is replaced by a marker, which is then looked for among the parsed restrictions.
func withDeferrals(settings *observe.Settings, param, value string) string {
	const marker = "postraft_marker"
	var edits []maincf.Replacement
	for _, span := range migration.FindUnauthNames(value) {
		if !strings.EqualFold(value[span.From:span.To], migration.RejectUnauth) {
			continue
		}
		marked := value[:span.From] + marker + value[span.To:]
		isEnforced := func(r restriction.Restriction) bool { return r.Name == marker && !r.WarnOnly }
		normal := parseRestrictions(settings, map[string]string{param: marked})
		underStress := parseRestrictions(settings, map[string]string{param: marked, "stress": "yes"})
		if slices.ContainsFunc(normal, isEnforced) || slices.ContainsFunc(underStress, isEnforced) {
			edits = append(edits, maincf.Replacement{From: span.From, To: span.To, Text: migration.DeferUnauth})
		}
	}
	return maincf.Replace(value, edits)
}

// parseRestrictions returns the restrictions in all lists and classes of main.cf, as if some parameters had other unexpanded values.
func parseRestrictions(settings *observe.Settings, assumed map[string]string) []restriction.Restriction {
	rawValue := func(param string) (string, bool) {
		return cmp.Or(assumed[param], settings.Parameter(param).Raw, settings.Unused[param]), true
	}
	expand := func(param string) string {
		expansion, _ := maincf.ExpandValue("${"+param+"}", rawValue) // After an error, the text up to that point is all that is known.
		return expansion.Text
	}
	var restrictions []restriction.Restriction
	for _, list := range restriction.Lists() {
		restrictions = append(restrictions, list.Parse(expand(list.Parameter))...)
	}
	for _, class := range dict.Words(expand("smtpd_restriction_classes")) {
		restrictions = append(restrictions, restriction.RecipientList.Parse(expand(class))...)
	}
	return restrictions
}
