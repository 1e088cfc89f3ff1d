package migration

// A migration replaces reject_unauth_destination with defer_unauth_destination, so that mail for a new domain is not bounced. The operator
// keeps editing the same list of restrictions afterwards. So the record stores only the affected words, and not the whole value:
//
//	main.cf before   smtpd_relay_restrictions = permit_mynetworks, reject_unauth_destination
//	main.cf after    smtpd_relay_restrictions = permit_mynetworks, defer_unauth_destination
//	the record       deferred "smtpd_relay_restrictions" "reject_unauth_destination"

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"postraft/dict/maincf"
)

// These restrictions of smtpd(8) refuse to relay mail, with a permanent and with a temporary error.
const (
	RejectUnauth = "reject_unauth_destination"
	DeferUnauth  = "defer_unauth_destination"
)

// unauthName matches both restrictions. Postfix ignores their case.
var unauthName = regexp.MustCompile(`(?i)\b(` + RejectUnauth + `|` + DeferUnauth + `)\b`)

// FindUnauthNames returns the places in which a value has RejectUnauth or DeferUnauth, from left to right.
func FindUnauthNames(value string) []maincf.Span {
	var spans []maincf.Span
	for _, match := range unauthName.FindAllStringIndex(value, -1) {
		spans = append(spans, maincf.Span{From: match[0], To: match[1]})
	}
	return spans
}

// A Deferral says that the migration has replaced RejectUnauth with DeferUnauth in a parameter of main.cf.
type Deferral struct {
	Parameter string

	// Before has each occurrence of either name in the previous value, as it was spelled. It thus tells a DeferUnauth that the operator
	// has written from one that the migration has.
	Before []string
}

// NewDeferral returns the Deferral for a parameter that has the given value before the replacement.
func NewDeferral(parameter, value string) Deferral {
	return Deferral{Parameter: parameter, Before: unauthName.FindAllString(value, -1)}
}

// Undo returns the present value of the parameter, with RejectUnauth where the migration has written DeferUnauth.
func (d Deferral) Undo(value string) string {
	var edits []maincf.Replacement
	for i, span := range FindUnauthNames(value) {
		if i < len(d.Before) && value[span.From:span.To] == DeferUnauth {
			edits = append(edits, maincf.Replacement{From: span.From, To: span.To, Text: d.Before[i]})
		}
	}
	return maincf.Replace(value, edits)
}

// Line returns the line that records a deferral.
func (d Deferral) Line() string {
	return quotedLine("deferred", append([]string{d.Parameter}, d.Before...)...)
}

// UndoLine returns the line that removes a deferral from the record.
func (d Deferral) UndoLine() string {
	return quotedLine("deferred", d.Parameter)
}

// SetDeferral records a deferral in place of any earlier one for its parameter. If Before is empty, it only removes the earlier one.
func (r *Record) SetDeferral(deferral Deferral) {
	r.Deferrals = slices.DeleteFunc(r.Deferrals, func(earlier Deferral) bool { return earlier.Parameter == deferral.Parameter })
	if len(deferral.Before) > 0 {
		r.Deferrals = append(r.Deferrals, deferral)
	}
}

// compareDeferrals reports the parameters that have RejectUnauth again, as after the deployment of an outdated template.
func compareDeferrals(record *Record, live Live) []Difference {
	var differences []Difference
	for _, deferral := range record.Deferrals {
		value := strings.ToLower(live.Value(deferral.Parameter))
		if strings.Contains(value, RejectUnauth) && !strings.Contains(value, DeferUnauth) {
			text := fmt.Sprintf("%s in main.cf has %s again, so mail for a new domain may bounce", deferral.Parameter, RejectUnauth)
			differences = append(differences, Difference{Text: text})
		}
	}
	return differences
}
