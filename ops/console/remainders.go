package console

import (
	"slices"

	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
)

// A plan can fall short of what its form is for, as when a departing person is on a list that the caller may not change. This file has the
// warnings about such remainders, which are the same for all forms.

// warnOfRemainders adds the warnings about what a plan cannot change, or cannot tell.
func (v *review) warnOfRemainders(plan people.Plan) {
	v.warnIfAny(&warning{
		Field:   "staying",
		Title:   "These entries stay, because you cannot change them here",
		Items:   describeStaying(plan.PersonReport),
		Confirm: "Change the others anyway",
	})
	v.warnIfAny(&warning{
		Field:   "undecided",
		Title:   "These entries stay, because the tables that you can read do not show whether they mean this person",
		Items:   describePlaces(plan.Undecided),
		Confirm: "I will have them checked",
	})
	v.warnIfAny(&warning{
		Field:   "accepted",
		Title:   "Mail for these addresses will not be rejected",
		Items:   plan.Accepted,
		Confirm: "Leave it at that",
	})
	v.warnIfAny(&warning{
		Field:   "namesakes",
		Title:   "This may also take a colleague's mail",
		Items:   plan.Doubts,
		Confirm: "Save it anyway",
	})
}

// describeStaying names the entries that stay, and marks those whose address ends nevertheless.
func describeStaying(report api.PersonReport) []string {
	texts := describePlaces(report.Staying)
	for i, at := range report.Staying {
		if slices.Contains(report.Ending, at.Key) && !slices.Contains(report.Accepted, at.Key) {
			texts[i] += " (the address ends nevertheless)"
		}
	}
	return texts
}

func describePlaces(places []api.Place) []string {
	var texts []string
	for _, at := range places {
		if at.Table == "" {
			texts = append(texts, at.Key+" in a pattern table, or in one that is kept elsewhere")
		} else {
			texts = append(texts, at.Key+" in "+at.Table)
		}
	}
	return texts
}
