package console

import (
	"fmt"
	"slices"
	"strings"

	"postraft/ops/service"
)

// This file has the warnings about what somebody has typed, and the buttons that correct it, such as "Use bob@example.com" for
// bob@exmaple.com.

// typingWarnings returns the warnings about entries whose syntax looks wrong, and about near misses of hosted domains.
func typingWarnings(r *request, validation service.Validation) []*warning {
	flawed := &warning{Field: "sure", Title: "This input looks wrong", Confirm: "Save it as it is", More: validation.Unlisted, isMistake: true}
	mistyped := &warning{Field: "foreign", Title: "Is this domain mistyped?", Confirm: "The address is correct: send the mail there", isMistake: true}
	for _, flaw := range validation.Flaws {
		item := fmt.Sprintf("%.100s: “%.100s” %s", flaw.Key, flaw.Text, flaw.Complaint)
		if !strings.HasSuffix(item, "?") {
			item += "."
		}
		switch {
		case flaw.Suggestion != "":
			mistyped.add(item)
			mistyped.addSubjects(flaw.Text)
			mistyped.offerCorrection(r, flaw.Text, flaw.Suggestion)
		case flaw.IsShorthand && !r.formHas(flaw.Text):
			// A bare name that nobody has typed here is one that the change only moves or restores.
		case flaw.Text == flaw.Key:
			flawed.add(item)
			flawed.addSubjects(keySubject(flaw.Key))
		default:
			flawed.add(item)
			flawed.addSubjects(flaw.Key, flaw.Text)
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
