package staleness

import (
	"testing"

	"postraft/dict/fallback"
)

// TestPlans_HasSameInputs ensures that a change of any one input has the rules derived again.
func TestPlans_HasSameInputs(t *testing.T) {
	for _, test := range []struct {
		next plans
		want bool
	}{
		{next: plans{clients: []string{"/etc/postfix"}}, want: true},
		{next: plans{policy: Reject}},
		{next: plans{mirrors: map[string]string{"hash:/m": "t"}}},
		{next: plans{fallbacks: fallback.Copies{"mysql:/q": {Table: "t"}}}},
		{next: plans{patternTables: []string{"t"}}},
	} {
		if got := test.next.hasSameInputs(&plans{}); got != test.want {
			t.Errorf("%+v: got %v", test.next, got)
		}
	}
}
