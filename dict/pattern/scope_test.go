package pattern

import (
	"testing"

	"postraft/dict"
)

// TestScope ensures that a rule covers only narrower ones, and excludes another only if their anchored texts differ.
func TestScope(t *testing.T) {
	for _, test := range []struct {
		a, b             string
		covers, excludes bool
	}{
		{a: `/@example\.com$/`, b: `/^ann@example\.com$/`, covers: true},
		{a: `/^ann@example\.com$/`, b: `/@example\.com$/`},
		{a: `/^ann@/`, b: `/^(ann|bob)@/`},
		{a: `/^(ann|bob)@/`, b: `/^BOB@/`, covers: true},
		{a: `/^ann@/`, b: `/^ANN@x/`, covers: true},
		{a: `/@x$/`, b: `/@x(\.y)?$/`},
		{a: `/^a/`, b: `/^[a-z]/`},
		{a: `/a/`, b: `/./`},
		{a: `/./`, b: `!/a/`, covers: true},
		{a: `/^ann@/`, b: `/^bob@/`, excludes: true},
		{a: `/@x$/`, b: `/@y$/i`, excludes: true},
		{a: `/^ann@/`, b: `!/^bob@/`},
		{a: `/^ann@/`, b: `/^bob@|x/`},
		{a: `/^ann@/`, b: `/^bob@/m`},
		{a: `/^ann@/`, b: `/^\<an/`},
		{a: `/^ann@/`, b: `/^x?an/`},
	} {
		a := NewScope(dict.TypeRegexp, test.a, nil)
		b := NewScope(dict.TypeRegexp, test.b, nil)
		if a.Covers(b) != test.covers || a.Excludes(b) != test.excludes || b.Excludes(a) != test.excludes {
			t.Errorf("%s and %s: covers %t, excludes %t", test.a, test.b, a.Covers(b), a.Excludes(b))
		}
	}
}

// TestScope_Conditions ensures that a rule inside an IF matches only the keys of that IF.
func TestScope_Conditions(t *testing.T) {
	inside := NewScope(dict.TypeRegexp, "/^ann/", []string{"if /@x$/"})
	outside := NewScope(dict.TypeRegexp, "/^ann/", nil)
	if inside.Covers(outside) || !outside.Covers(inside) {
		t.Errorf("the inner rule covers the outer one: %t; the reverse: %t", inside.Covers(outside), outside.Covers(inside))
	}
}
