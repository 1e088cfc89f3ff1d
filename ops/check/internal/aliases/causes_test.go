package aliases_test

import (
	"slices"
	"strings"
	"testing"

	"postraft/ops/check/internal/checktest"
)

// TestAudit_Causes ensures that the aliases which one mistake breaks have the same cause, and that each mistake has its own hint.
func TestAudit_Causes(t *testing.T) {
	t.Parallel()
	for aliases, want := range map[string][]string{
		"x@mail.example Gone@mail.example\ny@mail.example gone@mail.example, bne@mail.example": {
			"bne@mail.example does not exist; did you mean ben@mail.example?",
			"gone@mail.example does not exist; add the address, or take it out of the aliases that name it",
		},
		"x@mail.example z@mail.example\ny@mail.example z@mail.example\nz@mail.example y@mail.example": {
			"the aliases form a loop: y@mail.example -> z@mail.example -> y@mail.example; remove the member that leads back",
		},
	} {
		s := checktest.Hosting()
		s.More["aliases"] += "\n" + aliases
		var got []string
		for _, problem := range s.Audit(t).Problems {
			for _, cause := range problem.Causes() {
				got = append(got, cause.Text+"; "+cause.Hint)
			}
		}
		slices.Sort(got)
		if got = slices.Compact(got); !slices.Equal(got, want) {
			t.Errorf("%q: got\n%s", aliases, strings.Join(got, "\n"))
		}
	}
}

// TestReview_PrivateCause ensures that a cause does not reveal the member of an alias that the caller may not see.
func TestReview_PrivateCause(t *testing.T) {
	t.Parallel()
	s := checktest.Hosting()
	s.More["aliases"] += "\nhidden@mail.example secret@mail.example"
	s.Sees = func(_, key string) bool { return key != "hidden@mail.example" }
	problems := s.Review(t, "aliases new@mail.example hidden@mail.example").Problems
	if len(problems) != 1 || len(problems[0].Causes()) > 0 {
		t.Errorf("got %+v, want one problem without a cause", problems)
	}
}
