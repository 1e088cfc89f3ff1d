package route_test

import "testing"

// TestTracer_Lists ensures that the first matching pattern of a list decides, and that each "!" inverts it.
func TestTracer_Lists(t *testing.T) {
	for list, want := range map[string]bool{
		"b.test, A.test":  true,
		"b.test # a.test": false,
		"!a.test a.test":  false,
		"a.test !a.test":  true,
		"!!a.test":        true,
		"/excluded":       false,
		"!/excluded":      true,
	} {
		s := site{
			params: params{"relay_domains": list},
			files:  map[string]string{"/excluded": "!a.test\n"},
		}
		if got := s.tracer(t).Lists("relay_domains", "a.test"); got != want {
			t.Errorf("%s: got %v", list, got)
		}
	}
}
