package console

import (
	"fmt"
	"slices"

	"postraft/ops/api"
)

// askAbout adds a warning for the effects that have one of some cautions. Each form names those that would surprise its user: a holiday
// forward is meant to take mail away from a mailbox, but a new alias is not.
func (v *review) askAbout(cautions ...api.Caution) {
	for _, caution := range cautions {
		question := questionFor(caution)
		for _, effect := range v.Effects {
			if effect.Caution == caution {
				question.add(effect.Address)
			}
		}
		v.warnIfAny(question)
	}
}

// askAboutFlaws adds a warning for the entries whose syntax looks wrong. A form in which people type keys or values calls it after
// addOutcome.
func (v *review) askAboutFlaws() {
	question := &warning{
		Field:   "sure",
		Title:   "This input looks wrong",
		Confirm: "Save it as it is",
		More:    v.validation.Unlisted,
	}
	for _, flaw := range v.validation.Flaws {
		item := fmt.Sprintf("“%.100s” %s.", flaw.Text, flaw.Complaint)
		if !v.IsSingle {
			item = fmt.Sprintf("%.100s: %s", flaw.Key, item)
		}
		question.add(item)
	}
	if len(question.Items) > 0 {
		// This warning comes first, because a typing error often explains the others.
		v.Warnings = slices.Insert(v.Warnings, 0, question)
	}
}

func questionFor(caution api.Caution) *warning {
	switch caution {
	case api.TakesOver:
		return &warning{
			Field:   "takeover",
			Title:   "This takes the mail of an address away from those who get it now",
			Confirm: "Take the address over",
		}
	case api.TemporaryAddress:
		return &warning{
			Field:   "unknown_address",
			Title:   "This address does not exist. Is it mistyped?",
			Confirm: "Create it until the last day",
		}
	default:
		return &warning{
			Field:   "own_domain",
			Title:   "This blocks one of your own domains, so everybody in it can lose mail",
			Confirm: "Block the whole domain",
		}
	}
}

// TracedEffects returns the effects that name who gains and loses mail.
func (v review) TracedEffects() []api.Effect {
	return slices.DeleteFunc(slices.Clone(v.Effects), func(effect api.Effect) bool { return effect.Caution == api.BlocksDomain })
}
