package people_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/helpdesk"
	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// TestEffects_OfDryRun ensures that a preview names who gains and who loses mail, also through other aliases, and marks likely mistakes.
func TestEffects_OfDryRun(t *testing.T) {
	simulateSite(t, testEffectsOfDryRun)
}

func testEffectsOfDryRun(t *testing.T, s site) {
	s.reset(t, "users jo@x.test OK; users jo-ann@x.test OK; virtual team@x.test carol; virtual all@x.test team, boss")
	for edit, want := range map[string]string{
		"virtual team@x.test erin":            "all +[erin] -[carol] shares-mail; team +[erin] -[carol]",
		"virtual team@x.test carol, boss":     "team +[boss] -[]",
		"virtual new@x.test erin":             "new +[erin] -[]",
		"virtual boss@x.test erin":            "all +[erin] -[boss] shares-mail; boss +[erin] -[boss] takes-over",
		"virtual dd@x.test erin":              "dd +[erin] -[dave] takes-over",
		"virtual jo-ann@x.test ~jo-ann, boss": "jo-ann +[boss] -[] later [jo-ann]",
		"virtual dave@x.test ~dave, boss": "dave +[boss] -[] later [dave]; dd +[boss] -[] later [dave] shares-mail; " +
			"filed +[boss] -[] later [dave erin] shares-mail",
		"virtual eirn@x.test ~boss": "eirn +[boss] -[] later [] temporary-address",
		"virtual jo@x.test erin":    "jo-ann +[erin-ann] -[jo-ann] shares-mail; jo +[erin] -[jo] takes-over",
		"bcc jo-ann@x.test boss":    "jo-ann +[boss] -[]",
		"users jo@x.test":           "jo +[] -[jo]",
		"senders x.test REJECT":     "x.test +[] -[] blocks-domain",
		"senders far.test REJECT":   "",

		// /dev/null is no recipient, neither as an address nor behind the local alias "void".
		"virtual new@x.test erin, /dev/null@far.test": "new +[erin] -[]",
		"virtual new@x.test erin, void@mx.test":       "new +[erin] -[]",
	} {
		result, err := s.Session(auth.Operator()).Batch(t.Context(), parseEdits(edit), service.WriteOptions{DryRun: true})
		if err != nil {
			t.Fatal(err)
		}
		var lines []string
		for _, effect := range result.Review.Preview.Effects {
			line := fmt.Sprintf("%s +%s -%s ", effect.Address, effect.Now.Gains, effect.Now.Loses)
			if effect.AfterExpiry != nil {
				line += fmt.Sprintf("later %s ", effect.AfterExpiry.Recipients)
			}
			lines = append(lines, strings.TrimSpace(line+string(effect.Caution)))
		}
		if got := strings.ReplaceAll(strings.Join(lines, "; "), "@x.test", ""); got != want {
			t.Errorf("%s: got %q, want %q", edit, got, want)
		}
	}
}

// TestEffects_StandInOnHoliday ensures that a holiday forward asks if the stand-in's own forward passes the mail on, with or without a copy.
func TestEffects_StandInOnHoliday(t *testing.T) {
	simulateSite(t, testEffectsStandInOnHoliday)
}

func testEffectsStandInOnHoliday(t *testing.T, s site) {
	for entries, want := range map[string]api.Caution{
		"":                                 "",
		"virtual erin@x.test erin, boss":   "",
		"virtual erin@x.test ~erin, carol": "",
		"virtual erin@x.test ~erin, boss":  api.SharesMail,
		"virtual erin@x.test ~boss":        api.Ineffective,
	} {
		s.reset(t, entries)
		session := s.desk(auth.Operator())
		holiday := helpdesk.Holiday{Table: "virtual", Address: "carol@x.test", To: "erin@x.test", Details: tables.Details{Expires: nextWeek()}}
		plan, err := session.PlanHoliday(t.Context(), holiday)
		if err != nil {
			t.Fatal(err)
		}
		effects := s.outlookOf(t, plan.Edits, plan.Intent).Effects
		i := slices.IndexFunc(effects, func(effect api.Effect) bool { return effect.Address == holiday.Address })
		if i < 0 || effects[i].Caution != want {
			t.Errorf("with %q: got %+v, want the caution %q", entries, effects, want)
		}
	}
}

// TestOutlook_TracedSenders ensures that the review's trace decides whether a domain counts as blocked, and that the console asks about
// a new block of a hosted domain either way.
func TestOutlook_TracedSenders(t *testing.T) {
	simulateSite(t, testOutlookTracedSenders)
}

func testOutlookTracedSenders(t *testing.T, s site) {
	s.reset(t, "")
	desk := s.desk(auth.Operator())
	blocked := []api.Effect{{Address: "x.test", Caution: api.BlocksDomain}}
	for edit, traced := range map[string][]api.Effect{
		"senders x.test REJECT": nil, // It stops only external senders.
		"senders test REJECT":   blocked,
	} {
		result, err := desk.Batch(t.Context(), parseEdits(edit), service.WriteOptions{DryRun: true, SkipEffects: true})
		if err != nil {
			t.Fatal(err)
		}
		result.Review.Preview.AffectsMail = true
		result.Review.Preview.Effects = traced

		outlook := desk.Outlook(t.Context(), result, people.Intent{})
		if len(outlook.Effects) != len(traced) {
			t.Errorf("%s: the effects are %+v, want %+v", edit, outlook.Effects, traced)
		}
		if got := describeSurprises(outlook); got != "blocks-domain x.test" {
			t.Errorf("%s: the surprises are %q, want the blocked domain", edit, got)
		}
	}
}
