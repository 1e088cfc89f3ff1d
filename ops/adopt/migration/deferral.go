package migration

// A stored record may say that its migration has replaced reject_unauth_destination with defer_unauth_destination. No migration does that
// any more, because it changed the site's policy, so a repair and a revert give the site its own word back. The operator may have edited
// the list since. The record therefore has only the affected words, and not the whole value:
//
//	main.cf before   smtpd_relay_restrictions = permit_mynetworks, reject_unauth_destination
//	main.cf after    smtpd_relay_restrictions = permit_mynetworks, defer_unauth_destination
//	the record       deferred "smtpd_relay_restrictions" "reject_unauth_destination"

import (
	"regexp"
	"slices"

	"postraft/dict/maincf"
)

// deferUnauth is the word that such a migration has written.
const deferUnauth = "defer_unauth_destination"

// unauthName matches both restrictions. Postfix ignores their case.
var unauthName = regexp.MustCompile(`(?i)\b(reject|defer)_unauth_destination\b`)

// A Deferral says that the migration has replaced reject_unauth_destination in a parameter of main.cf.
type Deferral struct {
	Parameter string

	// Before has each occurrence of either name in the previous value, as it was spelled. It thus tells a defer_unauth_destination that the
	// operator has written from one that the migration has.
	Before []string
}

// Undo returns the present value of the parameter, with the site's own words where the migration has replaced them.
func (d Deferral) Undo(value string) string {
	var edits []maincf.Replacement
	for i, match := range unauthName.FindAllStringIndex(value, -1) {
		from, to := match[0], match[1]
		if i < len(d.Before) && value[from:to] == deferUnauth {
			edits = append(edits, maincf.Replacement{From: from, To: to, Text: d.Before[i]})
		}
	}
	return maincf.Replace(value, edits)
}

// line returns the line that records a deferral.
func (d Deferral) line() string {
	return quotedLine("deferred", append([]string{d.Parameter}, d.Before...)...)
}

// setDeferral records a deferral in place of any earlier one for its parameter. If Before is empty, it only removes the earlier one.
func (r *Record) setDeferral(deferral Deferral) {
	r.Deferrals = slices.DeleteFunc(r.Deferrals, func(earlier Deferral) bool { return earlier.Parameter == deferral.Parameter })
	if len(deferral.Before) > 0 {
		r.Deferrals = append(r.Deferrals, deferral)
	}
}
