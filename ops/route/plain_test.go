package route_test

import (
	"slices"
	"testing"

	"postraft/ops/route"
)

// TestTrace_PlainWords ensures that the verdict and the deciding step also come without the name of the restriction.
func TestTrace_PlainWords(t *testing.T) {
	got := site{}.trace(t, route.Mail{To: "ann@far.test", Client: "203.0.113.5"})

	const reason = " rule of the relay does not let this client send mail to far.test."
	if want := "Rejected: a" + reason; got.PlainVerdict != want {
		t.Errorf("the plain form of %q is %q, want %q", got.Verdict, got.PlainVerdict, want)
	}
	decides := func(step route.Step) bool { return step.Decisive && step.PlainWhy == "A"+reason }
	if !slices.ContainsFunc(got.Steps, decides) {
		t.Errorf("no deciding step says %q: %+v", "A"+reason, got.Steps)
	}
}
