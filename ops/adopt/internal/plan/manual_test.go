package plan

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
)

// TestPlan_ByHandInstead checks how a preview derives the plan for a migration by hand from the one for --apply, whose tables it has
// already loaded and compared with the cluster.
func TestPlan_ByHandInstead(t *testing.T) {
	host := testRelay{config: []string{"alias_maps = hash:/aliases", "virtual_alias_maps = hash:/loaded hash:/unloaded"}}.host(t)
	automatic := mustPlanForApply(t, host, Options{})
	automatic.byName["hash:/loaded"].State = Equal
	const noAdvice = ""
	automatic.byName["hash:/unloaded"].exclude("only --apply leaves it out", noAdvice)

	manual, stillToLoad, err := automatic.ByHandInstead()
	adopttest.Must(t, err)

	t.Run("a table that needs a mirror cannot be migrated by hand", func(t *testing.T) {
		wantFates(t, manual,
			fate{table: "hash:/aliases", skippedBecause: "local(8) refuses proxy: here"},
			fate{table: "hash:/loaded", importedAs: "loaded"},
			fate{table: "hash:/unloaded", importedAs: "unloaded"})
	})
	t.Run("no table is loaded or compared twice", func(t *testing.T) {
		wantFates(t, stillToLoad, fate{table: "hash:/unloaded", importedAs: "unloaded"})
		adopttest.WantEqual(t, "the result of the comparison", manual.byName["hash:/loaded"].State, Equal)
	})
}
