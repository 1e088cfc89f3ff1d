package people_test

import (
	"fmt"
	"strings"
	"testing"

	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/service"
)

// TestEffects_OfDryRun ensures that a preview names who gains and who loses mail, also through other aliases, and marks likely mistakes.
func TestEffects_OfDryRun(t *testing.T) {
	t.Parallel()
	s := newSite(t)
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
