package migration

import "testing"

// TestDeferral_Undo ensures that a stored deferral restores only the words that the migration has replaced.
func TestDeferral_Undo(t *testing.T) {
	const line = `deferred "p" "defer_unauth_destination" "REJECT_UNAUTH_DESTINATION"`
	record := ParseRecord(ParseRecord([]byte(line)).Clone().Bytes())

	got := record.Deferrals[0].Undo("added, defer_unauth_destination, defer_unauth_destination")

	if want := "added, defer_unauth_destination, REJECT_UNAUTH_DESTINATION"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, later := range []string{`deferred "p"`, string(Reverted)} {
		if left := ParseRecord([]byte(line + "\n" + later)).Deferrals; len(left) > 0 {
			t.Errorf("after %q, the record has %v", later, left)
		}
	}
}
