package threeway

import (
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
)

// item parses "PERMANENT/NOTE/TEMPORARY", in which each part may be empty.
func item(text string) dict.Item {
	parts := strings.Split(text, "/")
	var parsed dict.Item
	if parts[2] != "" {
		parsed = parsed.PutTemporary([]byte(parts[2]), time.Unix(100, 0))
	}
	if parts[0] != "" {
		parsed.Permanent = dict.Layer{Value: []byte(parts[0]), Note: parts[1]}
	}
	return parsed
}

func TestItems(t *testing.T) {
	for name, test := range map[string]struct {
		base, current, wanted, merged string
		conflicts, overwrites         bool
	}{
		"only ours":             {base: "a//", current: "a//", wanted: "b//", merged: "b//"},
		"only theirs":           {base: "a//", current: "b//", wanted: "a//", merged: "b//", overwrites: true},
		"both":                  {base: "a//", current: "b//", wanted: "//", merged: "b//", conflicts: true, overwrites: true},
		"their value, our note": {base: "a//", current: "b//", wanted: "b/n/", merged: "b//", conflicts: true},
		"their note":            {base: "a//", current: "a/n/", wanted: "a//", merged: "a/n/", overwrites: true},
		"their stopgap":         {base: "//", current: "//x", wanted: "a//", merged: "a//x"},
		"one of two values":     {base: "a//x", current: "a//y", wanted: "b//", merged: "b//y", conflicts: true},
	} {
		items := Items{Base: item(test.base), Current: item(test.current), Wanted: item(test.wanted)}
		if items.Conflicts() != test.conflicts || items.Permanent().Overwrites != test.overwrites || !items.Merged().Equal(item(test.merged)) {
			t.Errorf("%s: %+v, %+v, merged %+v", name, items.Permanent(), items.Temporary(), items.Merged())
		}
		if verdict := items.At(time.Unix(100, 0)).Temporary(); verdict != (Verdict{}) {
			t.Errorf("%s: after the expiry: %+v", name, verdict)
		}
	}
}

func TestRules(t *testing.T) {
	const (
		a       = "10.0.0.1 OK\n"
		b       = "10.0.0.2 OK\n"
		c       = "10.0.0.3 OK\n"
		around  = "10.0.0.0/8 REJECT\n"
		negated = "!10.0.0.0/8 DEFER\n"
		open    = "if 10.0.0.0/8\n"
	)
	for name, test := range map[string]struct {
		base, current, wanted string
		overwritten           int
		merged                string // empty if there is none
	}{
		"their addition":                   {base: a, current: a + b, wanted: a + c, overwritten: 1, merged: a + b + c},
		"their removal":                    {base: a + b, current: b, wanted: a + b + c, overwritten: 1, merged: b + c},
		"their result":                     {base: a, current: "10.0.0.1 NO\n", wanted: b, overwritten: 1, merged: "10.0.0.1 NO\n" + b},
		"removed, but in another spelling": {base: a + b, current: b, wanted: "10.0.0.1/32 OK\n" + b, overwritten: 1, merged: b},
		"adopted in another spelling":      {base: b, current: a + b, wanted: b + "[10.0.0.1]\n# why\n  OK\n", merged: b + a},
		"adopted where it never matches":   {base: around, current: a + around, wanted: around + a, overwritten: 1},
		"our order":                        {base: a + around, current: a + around, wanted: around + a, merged: around + a},
		"their order, without effect":      {base: a + b, current: b + a, wanted: a + b},
		"their order":                      {base: a + around, current: around + a, wanted: a + around, overwritten: 1},
		"their order of other rules":       {base: a + negated, current: negated + a, wanted: a + negated, overwritten: 1},
		"their rule inside an IF":          {base: open + "endif\n", current: open + a + "endif\n", wanted: open + "endif\n", overwritten: 1},
		"their place is inside our IF":     {base: negated, current: negated + a, wanted: open + negated + "endif\n", overwritten: 1},
	} {
		rules := NewRules(dict.TypeCIDR, []byte(test.base), []byte(test.current), []byte(test.wanted))
		overwritten := slices.DeleteFunc(slices.Collect(rules.Theirs()), func(change RuleChange) bool { return !change.Overwrites })
		if len(overwritten) != test.overwritten {
			t.Errorf("%s: overwritten are %+v", name, overwritten)
		}
		if merged, ok := rules.Merged(); ok != (test.merged != "") || ok && string(merged) != test.merged {
			t.Errorf("%s: merged is %q, %t", name, merged, ok)
		}
	}
}
