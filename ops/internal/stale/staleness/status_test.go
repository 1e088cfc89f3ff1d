package staleness

import (
	"testing"

	"postraft/ops/api"
	"postraft/ops/internal/stale/forecast"
)

// TestReportLimit ensures that a limit is a warning only while it can lose mail, and that the effect on mail is stated accordingly.
func TestReportLimit(t *testing.T) {
	for _, test := range []struct {
		isMinor      bool
		table        string // the stale one
		wantNotes    int
		wantWarnings int
		wantEffect   string
	}{
		{table: "limited", wantWarnings: 1, wantEffect: "; mail for new recipients may be rejected or bounce"},
		{table: "limited", isMinor: true, wantNotes: 1, wantEffect: "; unknown recipients are deferred, except where a note says otherwise"},
		{table: "protected", wantNotes: 1, wantEffect: "; unknown recipients are deferred"},
		{table: "unrelated", isMinor: true},
	} {
		limit := forecast.Limit{DependsOn: []string{"limited"}, Text: "a limit", IsMinor: test.isMinor}
		var status api.Status
		reportLimit(&status, limit, []api.StaleTable{{Table: test.table}})
		forecasts := outlook{policy: Defer, deferring: []string{"limited", "protected"}, limits: []forecast.Limit{limit}}
		effect := forecasts.effectOf([]string{test.table})
		if len(status.Notes) != test.wantNotes || len(status.Warnings) != test.wantWarnings || effect != test.wantEffect {
			t.Errorf("%+v: got %v, %v, %q", test, status.Notes, status.Warnings, effect)
		}
	}
}
