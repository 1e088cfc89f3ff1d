package keyring

import (
	"strings"
	"testing"
)

// TestCheck ensures that a key is neither used nor removed as long as that would cut off a member, unless forced,
// and that the error says which member, and why.
func TestCheck(t *testing.T) {
	const use, remove = Use, Remove
	type members = []Member
	member := func(name string, inFile string, accepts ...string) Member {
		return Member{Name: name, ID: name, Uses: accepts[0], Accepts: accepts, InFile: []string{inFile}, Server: true}
	}
	usesOld := func(name string) Member { return member(name, "old", "old", "new") }
	usesNew := func(name string) Member { return member(name, "new", "new", "old") }
	silent := Member{Name: "n2", ID: "n2", Silent: "no route", Server: true}
	stranger := Member{Name: "n3", ID: "n3", Silent: "no route"}
	for name, c := range map[string]struct {
		do      string
		members members
		key     string
		want    string // part of the error; empty if there is none
		always  bool   // also with force
	}{
		"use":                     {use, members{usesOld("n1"), usesOld("n2"), stranger}, "new", "", false},
		"use an unknown key":      {use, members{member("n1", "old", "old"), usesOld("n2")}, "new", "this node has no key new", true},
		"use before all have it":  {use, members{usesOld("n1"), member("n2", "old", "old")}, "new", "it is not accepted by n2", false},
		"use while one is silent": {use, members{usesOld("n1"), silent}, "new", "no answer (no route) from n2", false},

		"remove":                {remove, members{usesNew("n1"), usesNew("n2"), stranger}, "old", "", false},
		"remove the one in use": {remove, members{usesOld("n1")}, "old", "it is in use", true},
		"remove an unknown key": {remove, members{member("n1", "new", "new")}, "old", "no reachable member has the key old", true},
		"remove what another one uses": {remove, members{usesNew("n1"), member("n2", "new", "old", "new")}, "old",
			"it is still used by n2", false},
		"remove what one would need": {remove, members{usesNew("n1"), member("n2", "new", "x", "old")}, "old",
			"new, the key in use here, is not accepted by n2", false},
		"remove what a file begins with": {remove, members{usesNew("n1"), member("n2", "old", "new", "old")}, "old",
			"used again, as the first in the secret file, by n2", false},
	} {
		t.Run(name, func(t *testing.T) {
			err := Check("n1", c.members, c.do, c.key, false)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
			if err := Check("n1", c.members, c.do, c.key, true); (err != nil) != c.always {
				t.Errorf("with force: %v", err)
			}
		})
	}
}
