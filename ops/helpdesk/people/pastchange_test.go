package people_test

import (
	"testing"

	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
	"postraft/ops/service/auth"
)

// TestPastChange ensures that the records of an arrival, a departure and a change of name are recognized, and that similar changes are not.
func TestPastChange(t *testing.T) {
	simulateSite(t, testPastChange)
}

func testPastChange(t *testing.T, s site) {
	const lists = "virtual jobs@x.test carol@x.test; virtual team@x.test carol+t, erin;"
	reject := people.Departure{Address: "carol@x.test", Outcome: people.Reject}
	forward := people.Departure{Address: "carol@x.test", Outcome: people.Forward, Successor: "dave@x.test", Until: nextWeek()}
	moved := people.Departure{Address: "carol@x.test", Outcome: people.Moved, Successor: "c@far.test"}
	rename := people.NameChange{Address: "carol@x.test", NewAddress: "cleo@x.test"}
	const forwarded, renamed = "carol@x.test left to dave@x.test", "carol@x.test became cleo@x.test"

	for name, test := range map[string]struct {
		entries string
		event   people.Event
		edits   string   // instead of an event
		tables  []string // of the reader
		want    string
	}{
		"rejected":          {entries: lists, event: reject, want: "carol@x.test left to "},
		"forwarded":         {entries: lists, event: forward, want: forwarded},
		"moved":             {event: moved, want: "carol@x.test left to c@far.test"},
		"under a catch-all": {entries: lists + "virtual @x.test erin@x.test", event: forward, want: forwarded},
		"with a namesake":   {entries: "users carol-ann@x.test OK", event: forward, want: forwarded},
		"as a stand-in":     {entries: "virtual erin@x.test ~carol@x.test", event: forward, want: forwarded},
		"with settings":     {entries: "bcc erin@x.test carol@x.test; virtual cc carol", event: forward, want: forwarded},
		"with a forward":    {entries: lists + "virtual carol@x.test carol@x.test, me@far.test", event: forward, want: forwarded},
		"a hidden mailbox":  {entries: lists, event: forward, tables: []string{"virtual"}, want: forwarded},
		"a hidden forward": {
			entries: "transport carol@x.test smtp:",
			event:   forward,
			tables:  []string{"users", "transport"},
			want:    "carol@x.test left to ",
		},
		"only an alias ends": {entries: "virtual jobs@x.test carol; virtual a@x.test jobs, erin", event: reject, tables: []string{"virtual"}},
		"an alias as a person": {
			entries: "virtual ida@old.test i7@far.test; virtual a@x.test ida@old.test, erin",
			event:   people.Departure{Address: "ida@old.test", Outcome: people.Reject},
			want:    "ida@old.test left to ",
		},

		"renamed":              {entries: lists, event: rename, want: renamed},
		"renamed to an alias":  {entries: "virtual cleo@x.test carol@x.test", event: rename, want: renamed},
		"renamed, seen partly": {entries: "virtual a@x.test carol@x.test, erin", event: rename, tables: []string{"virtual"}, want: renamed},
		"a renamed alias": {
			entries: "virtual ida@x.test me@far.test; virtual a@x.test ida@x.test",
			event:   people.NameChange{Address: "ida@x.test", NewAddress: "ivy@x.test"},
			want:    "ida@x.test became ivy@x.test",
		},

		"an arrival":            {event: people.Arrival{Address: "kim@x.test", Aliases: []string{"k@x.test"}}, want: "kim@x.test arrived"},
		"an arrival with lists": {entries: lists, event: people.Arrival{Address: "kim@x.test", Lists: []string{"team@x.test"}}, want: "kim@x.test arrived"},
		"a mailbox elsewhere":   {event: people.Arrival{Address: "kim@old.test", DeliverTo: "k7@far.test"}, want: "kim@old.test arrived"},
		"a reopened address": {
			entries: "transport kim@open.test error:5.1.1 User unknown",
			event:   people.Arrival{Address: "kim@open.test"},
			want:    "kim@open.test arrived",
		},

		"a new nickname":       {edits: "virtual cc@x.test carol@x.test"},
		"a new function":       {edits: "virtual support@x.test desk@far.test"},
		"a new member":         {entries: lists, event: people.Joining{Address: "dave@x.test", List: "team@x.test"}},
		"two new mailboxes":    {edits: "users kim@x.test OK; users lea@x.test OK"},
		"two mailboxes":        {edits: "users carol@x.test; users dave@x.test"},
		"a whole domain":       {entries: "virtual x.test OK", edits: "users carol@x.test; virtual x.test"},
		"an unrelated entry":   {edits: "users carol@x.test; virtual new@x.test erin@x.test"},
		"a renamed entry":      {edits: "users carol@x.test; users carol@open.test OK"},
		"deleted aliases":      {entries: "virtual i@x.test me@far.test; virtual a@x.test i@x.test", edits: "virtual i@x.test; virtual a@x.test"},
		"a replaced recipient": {entries: lists, edits: "virtual jobs@x.test dave@x.test; virtual team@x.test dave@x.test, erin"},
		"a holiday":            {edits: "virtual carol@x.test ~dave@x.test; virtual carol-ann@x.test ~carol-ann@x.test"},
	} {
		s.reset(t, test.entries)
		operator := s.desk(auth.Operator())
		edits := parseEdits(test.edits)
		if test.event != nil {
			err := operator.WithPeople(t.Context(), func(directory *people.Directory) error {
				plan, err := test.event.Plan(directory)
				edits = plan.Edits
				return err
			})
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		result, err := operator.Batch(t.Context(), edits, service.WriteOptions{})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}

		reader := s.desk(auth.Holder(api.Token{Name: "reader", Tables: test.tables}))
		records, err := reader.RecordsAt(result.Index)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := describePast(reader.PastChange(t.Context(), records)); got != test.want {
			t.Errorf("%s: got %q, want %q, for %q", name, got, test.want, describeEdits(edits))
		}
	}
}

func describePast(change people.PastChange) string {
	text := ""
	if rename := change.Rename(); rename != nil {
		text += rename.OldAddress + " became " + rename.NewAddress
	}
	if arrival := change.Arrival(); arrival != nil {
		text += arrival.Address + " arrived"
	}
	if departure := change.Departure(); departure != nil {
		text += departure.Address + " left to " + string(departure.Forward.Temporary.Value) + departure.MovedTo
	}
	return text
}
