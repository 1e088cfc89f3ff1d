package pattern_test

import (
	"fmt"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern"
)

// TestRuleTexts ensures that each rule is split into its patterns and its result, and that other lines are left out.
func TestRuleTexts(t *testing.T) {
	cases := []struct{ typ, text, want string }{
		{dict.TypeCIDR, "# x\nif 10.0.0.0/8\n! 10.1.0.0/16\tREJECT go\n away\nENDIF\n", "[{3 ! 10.1.0.0/16 REJECT go away}]"},
		{dict.TypePCRE, "if /a/\n/b\\/ c/i  OK $1\nendif\n!~d e~ DUNNO \n", `[{2 /b\/ c/i OK $1} {4 !~d e~ DUNNO}]`},
		{dict.TypeRegexp, "/a b/!/c d/ HOLD\n/e/\n", "[{1 /a b/!/c d/ HOLD} {2 /e/ }]"},
	}
	for _, c := range cases {
		got := fmt.Sprint(slices.Collect(pattern.RuleTexts(c.typ, []byte(c.text))))
		if got != c.want {
			t.Errorf("%s %q: got %s, want %s", c.typ, c.text, got, c.want)
		}
	}
}
