package adopt

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
)

// TestPlan_WrongDirection ensures that the methods for a revert neither panic nor do anything for the plan of a migration.
func TestPlan_WrongDirection(t *testing.T) {
	p, err := inspect(t, adopttest.PlainSite()).NewPlan(Options{})
	adopttest.Must(t, err)

	adopttest.WantFailure(t, p.CompareFiles(t.Context(), silentPostfix(), nil), notARevert)
	adopttest.WantFailure(t, p.Export(t.Context(), silentPostfix(), nil, ""), notARevert)
	adopttest.Must(t, p.CheckOriginals())
	adopttest.WantList(t, "leftovers", p.Leftovers(t.Context(), silentPostfix(), StepsConfig{}, nil), nil)

	steps := p.LeaveSteps(StepsConfig{})
	adopttest.WantEqual(t, "the steps are empty", steps.IsEmpty(), true)
	adopttest.WantList(t, "warnings", steps.Warnings, []string{notARevert})
}

// TestPlan_ForceAfterPlanning ensures that an option which the caller sets on a finished revert takes effect.
func TestPlan_ForceAfterPlanning(t *testing.T) {
	p, err := inspect(t, adopttest.MigratedSite()).NewLeave(nil)
	adopttest.Must(t, err)
	p.Tables[0].planned.Check = &Check{Error: "it cannot be read"}
	adopttest.WantError(t, "without Force", p.CheckOriginals(), "it cannot be read")

	p.Options.Force = true
	adopttest.Must(t, p.CheckOriginals())
}
