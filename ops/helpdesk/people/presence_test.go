package people_test

import (
	"testing"

	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/opstest"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// TestDirectory_Past ensures that the history tells a former colleague from a typing error, and a shrunk list from a person.
func TestDirectory_Past(t *testing.T) {
	simulateSite(t, testDirectoryPast)
}

func testDirectoryPast(t *testing.T, s site) {
	s.reset(t, "virtual chess@x.test carol@x.test, guest@far.test; virtual jane@x.test u17@far.test")
	for _, edits := range []string{
		"virtual chess@x.test guest@far.test; virtual jane@x.test u17@far.test, carol@x.test",
		"virtual jane@x.test u17@far.test; users dave@x.test",
	} {
		opstest.Execute(t, s.Node(), &tables.EditEntries{Edits: parseEdits(edits)})
	}
	err := s.desk(auth.Operator()).WithPeople(t.Context(), func(directory *people.Directory) error {
		for address, want := range map[string]bool{"chess@x.test": true, "jane@x.test": false} {
			if isList := len(directory.Members(address)) > 0; isList != want {
				t.Errorf("%s is a list: %t, want %t", address, isList, want)
			}
		}
		for address, want := range map[string]bool{"dave@x.test": true, "carol@x.test": false, "typo@x.test": false} {
			if got := directory.HasLeft(address); got != want {
				t.Errorf("%s has left: %t, want %t", address, got, want)
			}
		}
		for address, wantsRefusal := range map[string]bool{"dave@x.test": false, "typo@x.test": true} {
			departure := people.Departure{Address: address, Outcome: people.Forward, Successor: "erin@x.test", Until: nextWeek()}
			if _, err := departure.Plan(directory); api.HasKind(err, api.NotFound) != wantsRefusal {
				t.Errorf("the departure of %s has the error %v", address, err)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
