package adopt

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/api"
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

// TestPlan_RevertAsMigration ensures that the methods for a migration neither panic nor copy anything for the plan of a revert, and that
// those for both directions describe it.
func TestPlan_RevertAsMigration(t *testing.T) {
	p, err := inspect(t, adopttest.MigratedSite()).NewLeave(nil)
	adopttest.Must(t, err)

	p.ExcludeAliased([]api.Alias{{Name: p.Tables[0].Name.String(), Table: "other"}})
	adopttest.Must(t, p.Load(t.Context(), silentPostfix()))
	adopttest.Must(t, p.Compare(t.Context(), nil))
	adopttest.Must(t, p.CheckConflicts())
	adopttest.WantFailure(t, p.Import(t.Context(), nil), notAMigration)
	adopttest.Must(t, p.Verify(t.Context(), silentPostfix(), nil))
	p.RecordFiles(t.Context(), nil)
	adopttest.Must(t, p.WriteCopies(""))
	_, err = p.Steps(t.Context(), p.Tables, StepsConfig{})
	adopttest.WantFailure(t, err, notAMigration)

	p.Tables[0].planned.Check = &Check{Error: "it cannot be read"}
	p.Tables[1].planned.Source = &load.Source{Bytes: 42}
	adopttest.WantList(t, "the shared tables", p.Shared(), p.Tables)
	adopttest.WantList(t, "the verified tables", p.Verified(), p.Tables[1:])
	adopttest.WantEqual(t, "the size", p.TotalBytes(), 42)
	adopttest.WantEqual(t, "the number of changed files", len(p.Diff(p.LeaveSteps(StepsConfig{}))), 2)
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
