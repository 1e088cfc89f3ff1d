package threeway

import (
	"fmt"
	"testing"

	"postraft/dict"
)

// TestRules_Conflicts ensures that a conflict has both results, and that the next base has all our changes but those in conflict.
func TestRules_Conflicts(t *testing.T) {
	for name, test := range map[string]struct {
		base, current, wanted string
		results, nextBase     string
	}{
		"both change": {
			base: "/a/ 1\n", current: "/a/ 2\n", wanted: "/a/ 3\n/b/ 1\n",
			results: "/a/ 2 3;", nextBase: "/a/ 1\n/b/ 1\n",
		},
		"we delete": {
			base: "/a/ 1\n/b/ 1\n/c/ 1\n", current: "/a/ 1\n/b/ 2\n/c/ 1\n", wanted: "/a/ 1\n",
			results: "/b/ 2 -;", nextBase: "/a/ 1\n/b/ 1\n",
		},
		"both add": {
			base: "/a/ 1\n", current: "/a/ 1\n/b/ 2\n", wanted: "/a/ 3\n/b/ 3\n",
			results: "/b/ 2 3;", nextBase: "/a/ 3\n",
		},
		"a new condition": {
			base: "/a/ 1\n", current: "if /x/\n/a/ 1\nendif\n", wanted: "/a/ 1\n/b/ 1\n",
			results: "/b/ - 1;", nextBase: "/a/ 1\n",
		},
	} {
		rules := NewRules(dict.TypeRegexp, []byte(test.base), []byte(test.current), []byte(test.wanted))
		merge := rules.Merge()
		var results string
		for _, conflict := range rules.ConflictsOf(merge) {
			results += fmt.Sprintf("%s %s %s;", conflict.Pattern, resultOrDash(conflict.Current), resultOrDash(conflict.Wanted))
		}
		nextBase := string(rules.NextBase(merge))
		if results != test.results || nextBase != test.nextBase {
			t.Errorf("%s: results %q, next base %q", name, results, nextBase)
		}
	}
}

func resultOrDash(result *string) string {
	if result == nil {
		return "-"
	}
	return *result
}

// TestDiffRules ensures that only the rules count, and that their order does.
func TestDiffRules(t *testing.T) {
	const before = "10.0.0.1 OK\n10.1.0.0/16 OK\n10.2.0.0/16 OK\n"
	for after, want := range map[string]string{
		"# new\n10.0.0.1/32    OK\n10.1.0.0/16\tOK\n\n10.2.0.0/16 OK\n": "{[] [] []}",
		"10.0.0.1 HOLD\n10.1.0.0/16 OK\n10.3.0.0/16 OK\n":               "{[10.3.0.0/16] [10.0.0.1] [10.2.0.0/16]}",
		"10.2.0.0/16 OK\n10.0.0.1 OK\n10.1.0.0/16 OK\n":                 "{[] [10.2.0.0/16] []}",
	} {
		got := fmt.Sprint(DiffRules(dict.TypeCIDR, []byte(before), []byte(after)))
		if got != want {
			t.Errorf("%q: got %s, want %s", after, got, want)
		}
	}
}
