package adopt

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/verify"
)

// TestRevert_Verified ensures that a revert describes the present state of its tables, and the files that it changes.
func TestRevert_Verified(t *testing.T) {
	relay := inspect(t, adopttest.MigratedSite())
	r, err := relay.NewRevert(Options{})
	adopttest.Must(t, err)

	r.Plan.Tables[0].Check = &verify.Check{Error: "it cannot be read"}
	adopttest.WantList(t, "the verified tables", namesOf(r.Verified()), namesOf(r.Tables()[1:]))
	adopttest.WantEqual(t, "the number of changed files", len(relay.Diff(r.StepsByHand())), 2)
}

func namesOf(tables []*Table) []string {
	var names []string
	for _, table := range tables {
		names = append(names, table.Name.String())
	}
	return names
}

// TestRevert_Force ensures that only Options.Force accepts an original table that has failed its verification.
func TestRevert_Force(t *testing.T) {
	checkOriginals := func(options Options) error {
		r, err := inspect(t, adopttest.MigratedSite()).NewRevert(options)
		adopttest.Must(t, err)
		r.Plan.Tables[0].Check = &verify.Check{Error: "it cannot be read"}
		return r.Plan.CheckOriginals()
	}
	adopttest.WantError(t, "without Force", checkOriginals(Options{}), "it cannot be read")
	adopttest.Must(t, checkOriginals(Options{Force: true}))
}
