package staleness

import (
	"testing"

	"postraft/ops/api"
	"postraft/ops/staleness/forecast"
)

// TestReportGap ensures that a gap is a warning only while it can lose mail, and that the effect on mail is stated accordingly.
func TestReportGap(t *testing.T) {
	for _, test := range []struct {
		isMinor      bool
		table        string // the stale one
		wantNotes    int
		wantWarnings int
		wantEffect   string
	}{
		{table: "exposed", wantWarnings: 1, wantEffect: "; mail for new recipients may be rejected or bounce"},
		{table: "exposed", isMinor: true, wantNotes: 1, wantEffect: "; unknown recipients are deferred, except where a note says otherwise"},
		{table: "protected", wantNotes: 1, wantEffect: "; unknown recipients are deferred"},
		{table: "unrelated", isMinor: true},
	} {
		gap := forecast.Gap{DependsOn: []string{"exposed"}, Text: "a gap", IsMinor: test.isMinor}
		var status api.Status
		reportGap(&status, gap, []api.StaleTable{{Table: test.table}})
		forecasts := hostForecast{policy: Defer, deferring: []string{"exposed", "protected"}, gaps: []forecast.Gap{gap}}
		effect := forecasts.effectOf([]string{test.table})
		if len(status.Notes) != test.wantNotes || len(status.Warnings) != test.wantWarnings || effect != test.wantEffect {
			t.Errorf("%+v: got %v, %v, %q", test, status.Notes, status.Warnings, effect)
		}
	}
}

// TestEffectOf_RefusedLogin ensures that no warning limits the deferrals to unknown recipients while a database refuses Postfix's login.
func TestEffectOf_RefusedLogin(t *testing.T) {
	forecasts := hostForecast{policy: Defer, deferring: []string{"boxes"}, isLoginRefused: true}
	const want = "; mail is deferred unless Postfix can still log in to its database"
	if got := forecasts.effectOf([]string{"boxes"}); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
