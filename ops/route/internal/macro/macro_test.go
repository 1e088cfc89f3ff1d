package macro

import "testing"

// TestExpand ensures that each form of reference in postconf(5) is expanded, and that an undefined name is noticed.
func TestExpand(t *testing.T) {
	values := map[string]string{"user": "ann", "empty": ""}
	cases := []struct {
		template string
		want     string
		complete bool
	}{
		{"$user@${user}.$(user)$$", "ann@ann.ann$", true},
		{"${user?+$user}${empty?x}${none?x}", "+ann", true},
		{"${user:x}${none:y}", "y", true},
		{"${user?{a}:{b}}${empty ? {a} : {b}}", "ab", true},
		{"a$none", "a", false},
		{"${user", "ann", true},
	}
	for _, tc := range cases {
		got, complete := Expand(tc.template, values)
		if got != tc.want || complete != tc.complete {
			t.Errorf("Expand(%q) = %q, %v; want %q, %v", tc.template, got, complete, tc.want, tc.complete)
		}
	}
}
