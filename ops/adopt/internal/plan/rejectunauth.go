package plan

// A migration replaces reject_unauth_destination only where smtpd(8) enforces it. A search for the text is not enough, because its meaning
// depends on the context, which may be in another parameter:
//
//	smtpd_relay_restrictions = permit_mynetworks, reject_unauth_destination     enforced
//	smtpd_relay_restrictions = warn_if_reject $my_rule                          only logged, whatever my_rule contains
//	check_client_access inline:{192.0.2.1=reject_unauth_destination}            the value of a table entry
//
// A parsed restriction does not say from which parameter or offset it came. So to test one occurrence, this file replaces it by a unique
// marker, expands and parses all restrictions, and looks for the marker among them.

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/route/restriction"
)

// restrictionMarker is the name of a restriction that no real configuration has.
const restrictionMarker = "postraft_marker"

// enforcesRejectUnauth reports whether a parameter of main.cf contains a reject_unauth_destination that smtpd(8) enforces.
func enforcesRejectUnauth(settings *observe.Settings, param string) bool {
	value := settings.Parameter(param).Raw
	return withDeferrals(settings, param, value) != value
}

// withDeferrals takes an unexpanded value for a parameter of main.cf, and returns it with defer_unauth_destination wherever smtpd(8) would
// enforce reject_unauth_destination. All other parameters have their values in settings.
func withDeferrals(settings *observe.Settings, param, value string) string {
	isEnforcedMarker := func(r restriction.Restriction) bool { return r.Name == restrictionMarker && !r.WarnOnly }
	var edits []maincf.Replacement
	for _, span := range migration.FindUnauthNames(value) {
		if !strings.EqualFold(value[span.From:span.To], migration.RejectUnauth) {
			continue
		}
		marked := value[:span.From] + restrictionMarker + value[span.To:]

		// A value such as ${stress?{a}:{b}} has different restrictions while smtpd(8) is overloaded.
		normal := parseRestrictions(settings, map[string]string{param: marked})
		underStress := parseRestrictions(settings, map[string]string{param: marked, "stress": "yes"})
		if slices.ContainsFunc(normal, isEnforcedMarker) || slices.ContainsFunc(underStress, isEnforcedMarker) {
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
