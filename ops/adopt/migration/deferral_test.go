package migration

import "testing"

// TestDeferral_Undo ensures that a stored deferral restores only the words that the migration has replaced.
func TestDeferral_Undo(t *testing.T) {
	deferral := NewDeferral("p", "defer_unauth_destination, REJECT_UNAUTH_DESTINATION")
	record := ParseRecord([]byte(deferral.Line())).Clone()

	got := record.Deferrals[0].Undo("added, defer_unauth_destination, defer_unauth_destination")

	if want := "added, defer_unauth_destination, REJECT_UNAUTH_DESTINATION"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, line := range []string{deferral.UndoLine(), string(Reverted)} {
		if left := ParseRecord([]byte(deferral.Line() + "\n" + line)).Deferrals; len(left) > 0 {
			t.Errorf("after %q, the record has %v", line, left)
		}
	}
}

// TestCompareDeferrals ensures that reject_unauth_destination is reported only where a migration has replaced it.
func TestCompareDeferrals(t *testing.T) {
	recorded := &Record{Deferrals: []Deferral{NewDeferral("p", RejectUnauth)}}
	for _, test := range []struct {
		record *Record
		value  string
		want   int
	}{
		{record: recorded, value: RejectUnauth, want: 1},
		{record: recorded, value: DeferUnauth},
		{record: recorded, value: "reject"},
		{record: &Record{}, value: RejectUnauth},
	} {
		live := Live{Parameter: func(string) string { return test.value }}
		if got := compareDeferrals(test.record, live); len(got) != test.want {
			t.Errorf("%s with the deferrals %v: got %v, want %d differences", test.value, test.record.Deferrals, got, test.want)
		}
	}
}
