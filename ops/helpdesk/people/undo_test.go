package people_test

import (
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// TestPlannedUndo_Check ensures that an undo is refused if a later change depends on the undone one, and only then.
func TestPlannedUndo_Check(t *testing.T) {
	simulateSite(t, testPlannedUndoCheck)
}

func testPlannedUndoCheck(t *testing.T, s site) {
	rename := people.NameChange{Address: "carol@x.test", NewAddress: "cleo@x.test"}
	departure := people.Departure{Address: "carol@x.test", Outcome: people.Forward, Successor: "dave@x.test", Until: nextWeek()}
	leaving := people.Leaving{Address: "carol@x.test", List: api.Place{Table: "virtual", Key: "team@x.test"}}
	for name, test := range map[string]struct {
		undone    people.Event
		later     string // edits; a | separates two changes
		isRefused bool
	}{
		"an unrelated change":        {undone: rename, later: "virtual new@x.test erin@x.test"},
		"a forward for the old name": {undone: rename, later: "virtual carol@x.test ~dave@x.test"},
		"a forward for the new name": {undone: rename, later: "virtual cleo@x.test ~dave@x.test", isRefused: true},
		"a list with the new name":   {undone: rename, later: "virtual crew@x.test cleo@x.test, erin", isRefused: true},
		"another successor":          {undone: departure, later: "virtual carol@x.test ~erin@x.test"},
		"a permanent forward":        {undone: departure, later: "virtual carol@x.test dave@x.test", isRefused: true},
		"the member has left":        {undone: leaving, later: "users carol@x.test", isRefused: true},
		"the member has a namesake":  {undone: leaving, later: "users carol@x.test | users carol@x.test OK", isRefused: true},
		"the member is on holiday":   {undone: leaving, later: "virtual carol@x.test ~dave@x.test"},
	} {
		s.reset(t, "virtual team@x.test carol@x.test, erin@x.test")
		desk := s.desk(auth.Operator())
		change, err := desk.ChangePerson(t.Context(), test.undone, service.WriteOptions{})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for edits := range strings.SplitSeq(test.later, "|") {
			if _, err := desk.Batch(t.Context(), parseEdits(edits), service.WriteOptions{}); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		undo := tables.UndoChange{Index: change.Index, KeepModified: true, Amend: people.AmendDeparture}
		dryRun, err := desk.Undo(t.Context(), undo, service.WriteOptions{DryRun: true, SkipEffects: true})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		err = desk.CheckUndo(t.Context(), change.Index, dryRun)
		if api.HasKind(err, api.Changed) != test.isRefused || err != nil && !test.isRefused {
			t.Errorf("%s: the error is %v, want a refusal: %t", name, err, test.isRefused)
		}
	}
}
