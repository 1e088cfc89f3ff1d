package console

import (
	"fmt"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
)

// This file has all questions about what a change does to mail. A form has none of its own. It says what it is for in a people.Intent,
// and passes that to assess with its dry run. assess finds the surprises: the effects of the change that the intent does not cover.

// endingAddressesField identifies the question about other addresses that end with a change.
const endingAddressesField = "others"

// A question is the wording of the warning for one kind of surprise.
type question struct {
	caution api.Caution
	field   string // the name of its checkbox
	title   string
	confirm string

	// isMistake is true if the cause is likely a wrong input, which explains other warnings; see foldConsequences.
	isMistake bool

	describe func(people.Surprise) string
}

func byEffect(describe func(api.Effect) string) func(people.Surprise) string {
	return func(surprise people.Surprise) string { return describe(surprise.Effect) }
}

// questions returns them in the order in which a page shows them. Those about a mistaken address come first, because it explains the others.
func questions() []question {
	return []question{
		{
			caution:   people.MissesMailbox,
			field:     "mailbox",
			title:     "This is not the person's mailbox",
			confirm:   "Change only this address",
			isMistake: true,
			describe: func(s people.Surprise) string {
				return fmt.Sprintf("%s is an alias. Mail for %s and its lists would not change.", s.Effect.Address, s.Detail)
			},
		},
		{
			caution:   api.TemporaryAddress,
			field:     "unknown_address",
			title:     "This address does not exist. Is it mistyped?",
			confirm:   "Create it until the last day",
			isMistake: true,
			describe:  byEffect(wording.Addressee),
		},
		{
			caution:   people.Overwrites,
			field:     "replace",
			title:     "This address already has an entry",
			confirm:   "Replace it",
			isMistake: true,
			describe:  describeOverwritten,
		},
		{
			caution:  people.RevertsOnExpiry,
			field:    "temporary",
			title:    "Is this change meant to last? If so, also make it in the recipients for afterwards",
			confirm:  "No, it applies only until the entry expires",
			describe: byEffect(wording.Reversal),
		},
		{
			caution:   api.TakesOver,
			field:     "takeover",
			title:     "This takes the mail of an address away from those who get it now",
			confirm:   "Take the address over",
			isMistake: true,
			describe:  byEffect(wording.Addressee),
		},
		{
			caution:  api.SharesMail,
			field:    "shares",
			title:    "Somebody gains mail that may not be meant for them",
			confirm:  "They may read this mail",
			describe: byEffect(wording.Gain),
		},
		{
			caution:  people.EndsAddress,
			field:    endingAddressesField,
			title:    "These addresses end too, unless somebody takes them over",
			confirm:  "End these addresses",
			describe: describeEnding,
		},
		{
			caution:  people.LosesMail,
			field:    "loses",
			title:    "Somebody also loses the mail for other addresses",
			confirm:  "They no longer need this mail",
			describe: byEffect(wording.Loss),
		},
		{
			caution:  api.Unprotected,
			field:    "protection",
			title:    "Strangers could get around a protection",
			confirm:  "Strangers may get through this way",
			describe: byEffect(wording.LostProtection),
		},
		{
			caution: people.UnprotectedElsewhere,
			field:   "protection_elsewhere",
			title:   "Strangers could get around a protection, and only your mail administrator can prevent that",
			confirm: "Strangers may get through this way",
			describe: func(s people.Surprise) string {
				return "Anybody could reach " + wording.Addressee(s.Effect) + " under the same name in a domain that is not yours."
			},
		},
		{
			caution:  api.LeavesSite,
			field:    "leaves",
			title:    "These aliases lead into a domain that is no longer yours, so their mail leaves the site",
			confirm:  "Send this mail outside",
			describe: byEffect(wording.Outcome),
		},
		{
			caution:  api.BlocksDomain,
			field:    "own_domain",
			title:    "This blocks one of your own domains, so everybody in it can lose mail",
			confirm:  "Block the whole domain",
			describe: byEffect(wording.Addressee),
		},
		{
			caution:  people.SenderOverridden,
			field:    "allowed",
			title:    "This also blocks senders whom another entry allows",
			confirm:  "Block them too",
			describe: byEffect(wording.Addressee),
		},
		{
			caution:  api.Ineffective,
			field:    "ineffective",
			title:    "The mail would not go where this change sends it, because another entry decides",
			confirm:  "Save it anyway",
			describe: byEffect(wording.Outcome),
		},
		{
			caution:  people.SenderAccepted,
			field:    "not_blocked",
			title:    "This block would not stop the mail, because another rule decides first",
			confirm:  "Save the block anyway",
			describe: func(s people.Surprise) string { return "Mail from " + s.Effect.Address + " would still be accepted." },
		},
		{
			caution: people.StaysHosted,
			field:   "hosted",
			title:   "The relays remain responsible for this domain",
			confirm: "Delete its entries anyway",
			describe: func(s people.Surprise) string {
				return "Only your mail administrator can remove " + s.Effect.Address + " itself. Until then, its mail may be rejected."
			},
		},
		{
			caution: people.Incomplete,
			field:   "incomplete",
			title:   "Not all addresses that this change may affect were traced",
			confirm: "Save it without a complete check",
			describe: func(people.Surprise) string {
				return "It could give somebody's mail to others, or open a protected list. Patterns are not traced, and a large change " +
					"is traced completely only if you make it in parts."
			},
		},
	}
}

func describeEnding(s people.Surprise) string {
	if s.Detail == "" {
		return wording.Addressee(s.Effect)
	}
	return "every address in " + strings.TrimPrefix(s.Effect.Address, "@") + ", which would no longer be an alias of " + s.Detail
}

func describeOverwritten(s people.Surprise) string {
	if s.Expires.IsZero() {
		return fmt.Sprintf("%s: %.200s", s.Effect.Address, s.Detail)
	}
	return fmt.Sprintf("%s: %.200s, until %s", s.Effect.Address, s.Detail, wording.Day(s.Expires))
}

// assess adds the effects of a dry run to a review, and a warning for each reason to think twice. plan has the intent, and what stays undone.
// The result is the refusal of the change, if there is one. The console never overrides a table's policy for problems.
func (v *review) assess(r *request, result service.Result, plan people.Plan) error {
	var faults *problemsView
	faults, v.Unchecked = splitUnchecked(r, result.Review, maxShownProblems)
	if result.Refusal != nil {
		v.Refused = true
		v.Warnings = nil
		r.problems = faults
		return result.Refusal
	}

	outlook := r.desk().Outlook(r.Context(), result, plan.Intent)
	rename := wording.Rename{Old: plan.Intent.OldName, New: plan.Intent.NewName}
	effects := rename.WithoutLosses(outlook.Effects)
	v.Lead = wording.Summary(effects, outlook.Expiries)
	v.Mail = wording.MailRows(effects, outlook.Expiries)
	v.addRemarks(result, plan, outlook)

	// These warnings come first, because a typing error often explains the others.
	v.Warnings = slices.Concat(typingWarnings(r, result.Validation), v.Warnings)
	// An entry that stays has a warning of its own, which also says whether its address ends.
	surprises := slices.DeleteFunc(slices.Clone(outlook.Surprises), func(s people.Surprise) bool {
		return s.Caution == people.EndsAddress && slices.ContainsFunc(plan.Staying, func(at api.Place) bool { return at.Key == s.Effect.Address })
	})
	if outlook.IsPartial && plan.Intent.Undo != people.UndoNewest {
		surprises = append(surprises, people.Surprise{Caution: people.Incomplete})
	}
	for _, q := range questions() {
		v.ask(r, q, surprises)
	}
	if faults != nil {
		v.Warnings = append(v.Warnings, problemsWarning(faults))
	}
	v.Warnings = foldConsequences(v.Warnings)
	v.warnOfRemainders(plan)
	return nil
}

func problemsWarning(faults *problemsView) *warning {
	w := &warning{
		Field:     "problems",
		Title:     "This change would cause problems",
		Confirm:   "I accept these problems",
		Problems:  faults,
		isMistake: true,
	}
	for _, problem := range faults.Problems {
		w.addSubjects(problemSubjects(problem.Problem)...)
	}
	return w
}

// addRemarks adds the sentences that need no confirmation.
func (v *review) addRemarks(result service.Result, plan people.Plan, outlook people.Outlook) {
	for _, warning := range result.Warnings {
		if warning.Kind == api.WarnNotOnlyAliases {
			v.Remarks = append(v.Remarks, wording.Warning(warning))
		}
	}
	v.Remarks = append(v.Remarks, plan.Remarks...)
	if outlook.HasUnsearchedLists && !slices.Contains(v.Remarks, people.UnsearchedLists) {
		v.Remarks = append(v.Remarks, people.UnsearchedLists)
	}
}

// ask adds the warning of a question, if a surprise has its caution.
func (v *review) ask(r *request, q question, surprises []people.Surprise) {
	w := &warning{Field: q.field, Title: q.title, Confirm: q.confirm, isMistake: q.isMistake}
	for _, surprise := range surprises {
		if surprise.Caution != q.caution {
			continue
		}
		w.add(q.describe(surprise))
		w.addSubjects(surpriseSubjects(surprise)...)
		if q.caution == people.MissesMailbox {
			w.offerCorrection(r, surprise.Effect.Address, surprise.Detail)
		}
	}
	v.warnIfAny(w)
}
