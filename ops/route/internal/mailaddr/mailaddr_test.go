package mailaddr

import (
	"slices"
	"testing"
)

// TestParseList ensures that lists are split as Postfix splits the value of an alias.
func TestParseList(t *testing.T) {
	cases := map[string][]string{
		"a@x.test,b@x.test c@x.test;d":            {"a@x.test", "b@x.test", "c@x.test", "d"},
		"a@x.test # the boss":                     {"a@x.test", "#", "the", "boss"},
		"a (one (nested\\)) comment) @ x . test":  {"a@x.test"},
		`"Lee, Ann" <a@x.test>, Dr. B <b@x.test>`: {"a@x.test", "b@x.test"},
		"z, team: a, b;":                          {"z", "a", "b"},
		`"a b"@x.test, x@[10.0.0.5], \root`:       {"a b@x.test", "x@[10.0.0.5]", "root"},
		`:include:/etc/staff, "|log -x", /f`:      {":include:/etc/staff", "|log -x", "/f"},
		" , (nobody) <>":                          nil,
		`"open`:                                   {"open"},
	}
	for list, want := range cases {
		got := ParseList(list)
		if !slices.Equal(got, want) {
			t.Errorf("ParseList(%q) = %q, want %q", list, got, want)
		}
	}
}

// FuzzQuote ensures that any text can be parsed, and that quoting protects any local part.
func FuzzQuote(f *testing.F) {
	f.Add(`a "b\ (c), <d>@[e]..`)
	f.Fuzz(func(t *testing.T, localPart string) {
		ParseList(localPart)
		address := localPart + "@x.test"
		got := ParseList(Quote(address))
		if len(got) != 1 || got[0] != address {
			t.Errorf("%q is read back as %q", address, got)
		}
	})
}
