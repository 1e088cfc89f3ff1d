package checkcmd

import (
	"regexp"
	"slices"
	"testing"

	"postraft/ops/route"
)

// TestAdviseOptions ensures that route advises only the options that were not given, and that a skipped check needs.
func TestAdviseOptions(t *testing.T) {
	all := []route.Condition{{Needs: route.InputHelo}, {Needs: route.InputClient}, {Needs: route.InputSender}}
	tests := []struct {
		mail       route.Mail
		conditions []route.Condition
		want       []string
	}{
		{conditions: all, want: []string{"--from", "--client", "--helo"}},
		{mail: route.Mail{From: "<>"}, conditions: all, want: []string{"--client", "--helo"}},
		{mail: route.Mail{Client: "192.0.2.7"}, conditions: all, want: []string{"--from", "--helo"}},
		{mail: route.Mail{From: "<>", Client: "192.0.2.7", Helo: "far.test"}, conditions: all},
		{conditions: []route.Condition{{Check: "check_policy_service"}}},
	}
	for _, test := range tests {
		advice := adviseOptions(test.mail, test.conditions)
		if got := regexp.MustCompile(`--\w+`).FindAllString(advice, -1); !slices.Equal(got, test.want) {
			t.Errorf("for %+v and %+v: %s", test.mail, test.conditions, advice)
		}
	}
}
