package validation

import (
	"slices"
	"strings"
	"testing"

	"postraft/fsm"
	"postraft/ops/postfix/catalog"
)

// TestValidator_Flaws ensures that each grammar finds its typing errors, and accepts what postmasters write on purpose.
func TestValidator_Flaws(t *testing.T) {
	for _, c := range []struct {
		values catalog.Grammar
		key    string
		value  string
		want   []string // without shorthand
	}{
		{values: catalog.AddressList, key: "root", value: "ann, bob@x, eve@x.test", want: []string{"bob@x"}},
		{values: catalog.AddressList, key: "a b@x.test", value: "@y.test", want: []string{"a b@x.test"}},
		{values: catalog.AddressList, key: "ann@x.test", value: `ann\@x.test, "bob@x.test"`},
		{values: catalog.AddressList, key: "x.test", value: "any@thing"},
		{values: catalog.LocalTargets, key: "root", value: "ann, /dev/null"},
		{values: catalog.AccessAction, key: "x.test", value: "REJCET", want: []string{"REJCET"}},
		{values: catalog.AccessAction, key: "x.test", value: "550", want: []string{"550"}},
		{values: catalog.AccessAction, key: "x.test", value: "insiders"},
		{values: catalog.AccessAction, key: "x.test", value: "BCC ann@x", want: []string{"BCC ann@x"}},
		{values: catalog.TransportNextHop, key: "x.test", value: "smtp:[mx", want: []string{"smtp:[mx"}},
		{values: catalog.TransportNextHop, key: "x.test", value: "lmtp"},
	} {
		v := validator{Values: c.values, RestrictionClasses: []string{"insiders"}}
		change := fsm.Change{Key: []byte(c.key), New: []byte(c.value)}
		var got []string
		for _, flaw := range v.Flaws(change) {
			if !flaw.IsShorthand {
				got = append(got, flaw.Text)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s %s: the flaws are %q, want %q", c.key, c.value, got, c.want)
		}
		change.Old = change.New
		if old := v.Flaws(change); len(old) > 0 {
			t.Errorf("%s %s: an unchanged entry has the flaws %v", c.key, c.value, old)
		}
	}
}

// TestValidator_EmptyAction ensures that an emptied value is not described as a number that accepts mail.
func TestValidator_EmptyAction(t *testing.T) {
	change := fsm.Change{Key: []byte("x.test"), Old: []byte("OK"), New: []byte{}}
	flaws := validator{Values: catalog.AccessAction}.Flaws(change)
	if len(flaws) != 1 || !strings.Contains(flaws[0].Complaint, "is not an action") {
		t.Errorf("got %v, want one complaint about an unknown action", flaws)
	}
}
