package api_test

import (
	"testing"

	"postraft/ops/api"
)

// TestProblems_Beside ensures that the tables which a reverted master.cf makes unusable are not counted again, on that relay only.
func TestProblems_Beside(t *testing.T) {
	problems := api.Problems{
		api.Problem{Kind: api.MigrationDrift}.OnNodes("mx3"),
		api.Problem{Kind: api.UnusableTable, Table: "a"}.OnNodes("mx3"),
		api.Problem{Kind: api.UnusableTable, Table: "b"}.OnNodes("mx2", "mx3"),
	}
	for impact, want := range map[api.Impact]int{api.ImpactDeferred: 1, api.ImpactOutdated: 2} {
		status := api.Status{Incidents: []api.Incident{{Impact: impact}}}
		if got := problems.Beside(status); len(got) != want {
			t.Errorf("beside the impact %s: got %v, want %d problems", impact, got, want)
		}
	}
}
