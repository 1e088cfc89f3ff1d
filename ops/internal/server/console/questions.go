package console

import (
	"fmt"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/internal/server/console/wording"
	"postraft/ops/internal/service"
	"postraft/ops/internal/service/people"
)

// Each form passes its dry run to assess, which asks the same questions for all of them. A form cannot opt out of one. It can only say
// what it is for, in a people.Intent, and add questions of its own.

// A question is the wording of the warning for a caution.
type question struct {
	caution api.Caution
	field   string
	title   string
	confirm string

	describe func(api.Effect) string
}

// These are the checkboxes of the questions that some forms adapt.
const (
	protectionField = "protection"
	sharesField     = "shares"
)

// questions returns those that every form asks, in the order in which a page shows them.
func questions() []question {
	return []question{
		{
			caution:  api.TakesOver,
			field:    "takeover",
			title:    "This takes the mail of an address away from those who get it now",
			confirm:  "Take the address over",
			describe: func(effect api.Effect) string { return effect.Address },
		},
		{
			caution:  api.SharesMail,
			field:    sharesField,
			title:    "Somebody also gains the mail for other addresses",
			confirm:  "They may read this mail",
			describe: wording.Gain,
		},
		{
			caution:  api.Unprotected,
			field:    protectionField,
			title:    "Strangers could get around a protection",
			confirm:  "Give up this protection",
			describe: wording.LostProtection,
		},
		{
			caution:  api.LeavesSite,
			field:    "leaves",
			title:    "These aliases lead into a domain that is no longer yours, so their mail leaves the site",
			confirm:  "Send this mail outside",
			describe: wording.Outcome,
		},
		{
			caution:  api.BlocksDomain,
			field:    "own_domain",
			title:    "This blocks one of your own domains, so everybody in it can lose mail",
			confirm:  "Block the whole domain",
			describe: func(effect api.Effect) string { return effect.Address },
		},
		{
			caution:  api.Ineffective,
			field:    "ineffective",
			title:    "The mail would not go where this change sends it, because another entry decides",
			confirm:  "Save it anyway",
			describe: wording.Outcome,
		},
		{
			caution:  people.SenderAccepted,
			field:    "not_blocked",
			title:    "This block would not stop the mail, because another rule decides first",
			confirm:  "Save the block anyway",
			describe: func(effect api.Effect) string { return "Mail from " + effect.Address + " would still be accepted." },
		},
	}
}

// assess adds the effects of a dry run to a review, and a warning for each reason to think twice. It returns the refusal of the change,
// if there is one. The console never overrides a table's policy for problems.
func (v *review) assess(r *request, result service.Result) error {
	var faults *problemsView
	faults, v.Unchecked = splitUnchecked(r, result.Review, maxShownProblems)
	if result.Refusal != nil {
		v.Refused = true
		v.Warnings = nil
		r.problems = faults
		return result.Refusal
	}

	// These warnings come first, because a typing error often explains the others.
	v.Warnings = slices.Concat(typingWarnings(r, result.Validation), v.Warnings)
	if preview := result.Review.Preview; preview != nil {
		v.Effects = preview.Effects
		v.MoreEffects = preview.MoreEffects
		v.Lead = wording.Summary(preview.Effects)
		v.Mail = wording.MailRows(preview.Effects)
	}
	for _, q := range questions() {
		v.ask(q)
	}
	for _, warning := range result.Warnings {
		if warning.Kind == api.WarnNotOnlyAliases {
			v.Remarks = append(v.Remarks, wording.Warning(warning))
		}
	}
	if faults != nil {
		v.Warnings = append(v.Warnings, &warning{
			Field:    "problems",
			Title:    "This change would cause problems",
			Confirm:  "I accept these problems",
			Problems: faults,
		})
	}
	return nil
}

// ask adds the warning of a question, if an effect has its caution.
func (v *review) ask(q question) {
	w := &warning{Field: q.field, Title: q.title, Confirm: q.confirm}
	hasCaution := map[string]bool{}
	for _, effect := range v.Effects {
		hasCaution[effect.Address] = effect.Caution == q.caution
	}
	for _, effect := range v.Effects {
		isRepeated := effect.SameAs != "" && hasCaution[effect.SameAs]
		if effect.Caution == q.caution && !isRepeated {
			w.add(q.describe(effect))
		}
	}
	v.warnIfAny(w)
}

// typingWarnings returns the warnings about entries whose syntax looks wrong, and about near misses of hosted domains.
func typingWarnings(r *request, validation service.Validation) []*warning {
	flawed := &warning{Field: "sure", Title: "This input looks wrong", Confirm: "Save it as it is", More: validation.Unlisted}
	mistyped := &warning{Field: "foreign", Title: "Is this domain mistyped?", Confirm: "The address is correct: send the mail there"}
	for _, flaw := range validation.Flaws {
		item := fmt.Sprintf("%.100s: “%.100s” %s", flaw.Key, flaw.Text, flaw.Complaint)
		switch {
		case flaw.Suggestion != "":
			mistyped.add(item)
			mistyped.offerCorrection(r, flaw.Text, flaw.Suggestion)
		case flaw.IsShorthand && !r.formHas(flaw.Text):
			// A bare name that nobody has typed here is one that the change only moves or restores.
		default:
			flawed.add(item + ".")
		}
	}
	return slices.DeleteFunc([]*warning{flawed, mistyped}, func(w *warning) bool { return len(w.Items) == 0 })
}

// A correction is a button that replaces a mistyped address in the form.
type correction struct {
	Value      string // of the parameter "correct"
	Suggestion string
}

// offerCorrection adds a button for a suggestion, provided that the mistake is in a field of the form.
func (w *warning) offerCorrection(r *request, mistake, suggestion string) {
	offer := correction{Value: correctionOf(mistake, suggestion), Suggestion: suggestion}
	if len(w.Corrections) < maxWarningItems && offer.Value != "" && !slices.Contains(w.Corrections, offer) && r.formHas(mistake) {
		w.Corrections = append(w.Corrections, offer)
	}
}

// correctionOf returns the value of the parameter "correct" that replaces a mistake, or "" if there is none.
func correctionOf(mistake, suggestion string) string {
	if suggestion == "" || strings.Contains(mistake+suggestion, " ") {
		return ""
	}
	return mistake + " " + suggestion
}
