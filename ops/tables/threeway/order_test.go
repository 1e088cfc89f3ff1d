package threeway

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern"
)

// lines converts a text whose lines are separated by "; ".
func lines(text string) []byte {
	if text == "" {
		return nil
	}
	return []byte(strings.ReplaceAll(text, "; ", "\n") + "\n")
}

// isApplyRefused reports whether the text that an apply would write overwrites a change of the table, for which the apply is refused.
func isApplyRefused(typ string, base, current, merged []byte) bool {
	for change := range NewRules(typ, base, current, merged).Theirs() {
		if change.Overwrites {
			return true
		}
	}
	return false
}

// TestRules_Order ensures that an edit and an apply give the rules of both sides the same order, or both report that it is in doubt.
func TestRules_Order(t *testing.T) {
	const doubt = "in doubt"
	for name, test := range map[string]struct{ base, theirs, ours, want string }{
		"our rule before a line that they change": {
			base: "/a/ 1; /@x/ 2", theirs: "/a/ 1; /@[xy]/ 2", ours: "/a/ 1; /^p/ 3; /@x/ 2", want: "/a/ 1; /^p/ 3; /@[xy]/ 2",
		},
		"our rule after a line that they change": {
			base: "/@x/ 2", theirs: "/@[xy]/ 2", ours: "/@x/ 2; /^p/ 3", want: "/@[xy]/ 2; /^p/ 3",
		},
		"their rule before a line that we change": {
			base: "/@x/ 2", theirs: "/^p/ 3; /@x/ 2", ours: "/@[xy]/ 2", want: "/^p/ 3; /@[xy]/ 2",
		},
		"their rule between two lines that we change": {
			base: "/a/ 1; /b/ 2", theirs: "/a/ 1; /p/ 3; /b/ 2", ours: "/c/ 1; /d/ 2", want: "/c/ 1; /p/ 3; /d/ 2",
		},
		"our rule between two lines that they join": {
			base: "/a/ 1; /b/ 1", theirs: "/a|b/ 1", ours: "/a/ 1; /p/ 3; /b/ 1", want: doubt,
		},
		"we move a rule above a line that they change": {
			base: "/@x/ 2; /^p/ 3", theirs: "/@[xy]/ 2; /^p/ 3", ours: "/^p/ 3; /@x/ 2", want: "/^p/ 3; /@[xy]/ 2",
		},
		"the later rule comes first": {
			base: "/a/ 1; # b; /b/ 2", theirs: "/a/ 1; # b; /t/ 3; /b/ 2", ours: "/a/ 1; # b; /o/ 4; /b/ 2",
			want: "/a/ 1; # b; /o/ 4; /t/ 3; /b/ 2",
		},
		"the later rule is a catch-all": {theirs: "/^p@x$/ 1", ours: "/@x$/ 2", want: "/^p@x$/ 1; /@x$/ 2"},
		"two spellings of one pattern":  {theirs: "/^p@x$/ 1", ours: "/^(p)@x$/ 2", want: doubt},
		"their catch-all is above an unrelated rule": {
			base: "/@y$/ 1", theirs: "/@x$/ 2; /@y$/ 1", ours: "/@y$/ 1; # pat; /^p@x$/ 3", want: "# pat; /^p@x$/ 3; /@x$/ 2; /@y$/ 1",
		},
		"their catch-all is above a related rule": {
			base: "/^q/ 1", theirs: "/@x$/ 2; /^q/ 1", ours: "/^q/ 1; /.+p@x$/ 3", want: doubt,
		},
		"we copy their rule to another place": {base: "/o/ 1", theirs: "/o/ 1; /t/ 2", ours: "/t/ 2; /o/ 1", want: "/t/ 2; /o/ 1"},
		"we copy their rule behind a catch-all": {
			base: "/./ 1", theirs: "/t/ 2; /./ 1", ours: "/./ 1; /t/ 2", want: doubt,
		},
		"both move other rules": {
			base: "/a/ 1; /b/ 2; /c/ 3; /d/ 4", theirs: "/b/ 2; /a/ 1; /c/ 3; /d/ 4", ours: "/a/ 1; /b/ 2; /d/ 4; /c/ 3",
			want: "/b/ 2; /a/ 1; /d/ 4; /c/ 3",
		},
		"the moves contradict each other": {
			base: "/a/ 1; /b/ 2; /c/ 3", theirs: "/b/ 2; /a/ 1; /c/ 3", ours: "/a/ 1; /c/ 3; /b/ 2", want: doubt,
		},
		"our exception for their ban": {
			base: "::9 1", theirs: "::/126 2; ::9 1", ours: "::9 1; ::1 3", want: "::1 3; ::/126 2; ::9 1",
		},
		"their exception for our ban": {
			base: "::9 1", theirs: "::9 1; ::1 3", ours: "::/126 2; ::9 1", want: "::1 3; ::/126 2; ::9 1",
		},
		"an exception with the result of the ban": {theirs: "::1 2", ours: "::/126 2", want: "::1 2; ::/126 2"},
		"their network for our negation":          {theirs: "::1 1", ours: "!::9 2", want: "::1 1; !::9 2"},
		"we copy their ban below the exception": {
			base: "::9 1; ::1 3", theirs: "::/126 2; ::1 3; ::9 1", ours: "::9 1; ::1 3; ::/126 2", want: "::9 1; ::1 3; ::/126 2",
		},
		"their ban hides a rule that precedes ours": {
			base: "::1 1", theirs: "::/120 2; ::1 1", ours: "::1 1; ::/126 3", want: doubt,
		},
	} {
		typ := dict.TypeRegexp
		if strings.Contains(test.theirs, "::") {
			typ = dict.TypeCIDR
		}
		rules := NewRules(typ, lines(test.base), lines(test.theirs), lines(test.ours))
		edit := rules.Merge()
		applied := rules.MergePreferringWanted()
		isRefused := isApplyRefused(typ, lines(test.base), lines(test.theirs), applied)
		if test.want == doubt {
			if len(edit.Conflicts) == 0 || !slices.Equal(edit.Text, lines(test.theirs)) || !isRefused {
				t.Errorf("%s: the edit gives %q with the conflicts %q, and the apply %q", name, edit.Text, edit.Conflicts, applied)
			}
			continue
		}
		if len(edit.Conflicts) > 0 || !slices.Equal(edit.Text, lines(test.want)) {
			t.Errorf("%s: the edit gives %q with the conflicts %q", name, edit.Text, edit.Conflicts)
		}
		if isRefused || !slices.Equal(applied, lines(test.want)) {
			t.Errorf("%s: the apply gives %q; it is refused: %t", name, applied, isRefused)
		}
	}
}

// TestRules_SameRuleChanged ensures that the table wins a conflict with an edit, and that the file of an apply wins it, so that the apply
// is refused instead of dropping the file's change.
func TestRules_SameRuleChanged(t *testing.T) {
	for _, test := range []struct{ theirs, ours string }{
		{theirs: "/a/ 2; /b/ 1", ours: "/a/ 3; /b/ 1"},
		{theirs: "/b/ 1", ours: "/a/ 3; /b/ 1"},
		{theirs: "/a/ 2; /b/ 1", ours: "/b/ 1"},
	} {
		base := lines("/a/ 1; /b/ 1")
		rules := NewRules(dict.TypeRegexp, base, lines(test.theirs), lines(test.ours))
		if edit := rules.Merge(); !slices.Equal(edit.Text, lines(test.theirs)) || !slices.Equal(edit.Conflicts, []string{"/a/"}) {
			t.Errorf("%+v: the edit gives %q with the conflicts %q", test, edit.Text, edit.Conflicts)
		}
		applied := rules.MergePreferringWanted()
		if !slices.Equal(applied, lines(test.ours)) || !isApplyRefused(dict.TypeRegexp, base, lines(test.theirs), applied) {
			t.Errorf("%+v: the apply gives %q, or is not refused", test, applied)
		}
	}
}

// A universe has patterns that overlap in every way, and keys that tell them apart.
type universe struct {
	typ      string
	patterns []string
	keys     []string
	matches  map[string][]string // the keys of each pattern
}

func newUniverse(t *testing.T, typ, patterns, keys string) universe {
	u := universe{typ: typ, patterns: strings.Fields(patterns), keys: strings.Fields(keys), matches: map[string][]string{}}
	for _, text := range u.patterns {
		compiled, err := pattern.Compile(typ, []byte(text+" OK\n"))
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range u.keys {
			if match, _ := compiled.Match([]byte(key), 0); match.Found {
				u.matches[text] = append(u.matches[text], key)
			}
		}
	}
	return u
}

// answer returns the first pattern of a list that matches a key, or "".
func (u universe) answer(patterns []string, key string) string {
	for _, text := range patterns {
		if slices.Contains(u.matches[text], key) {
			return text
		}
	}
	return ""
}

// hides reports whether a pattern matches all keys of another.
func (u universe) hides(outer, inner string) bool {
	return !slices.ContainsFunc(u.matches[inner], func(key string) bool { return !slices.Contains(u.matches[outer], key) })
}

// text gives each pattern a result of its own.
func (u universe) text(patterns []string) []byte {
	var text []byte
	for _, line := range patterns {
		text = fmt.Appendf(text, "%s R%d\n", line, slices.Index(u.patterns, line))
	}
	return text
}

// edit returns a list after one or two random insertions, replacements, deletions or moves.
func (u universe) edit(random *rand.Rand, base []string) []string {
	edited := slices.Clone(base)
	for range 1 + random.IntN(2) {
		next := u.patterns[random.IntN(len(u.patterns))]
		edited = slices.DeleteFunc(edited, func(line string) bool { return line == next })
		at := random.IntN(len(edited) + 1)
		switch kind := random.IntN(5); {
		case kind == 0 && at < len(edited):
			edited[at] = next
		case kind == 1 && at < len(edited):
			edited = slices.Delete(edited, at, at+1)
		default:
			edited = slices.Insert(edited, at, next)
		}
	}
	return edited
}

// hiddenNewRule returns a new rule of one side that the merge has put behind a rule that hides it, unless that side has done so itself.
func (u universe) hiddenNewRule(base, side, merged []string) string {
	for i, line := range side {
		isHiddenBy := func(earlier string) bool { return u.hides(earlier, line) }
		if slices.Contains(base, line) || slices.ContainsFunc(side[:i], isHiddenBy) {
			continue
		}
		position := slices.Index(merged, line)
		if position < 0 || slices.ContainsFunc(merged[:position], isHiddenBy) {
			return line
		}
	}
	return ""
}

// TestRules_RandomOverlaps ensures that a merge never hides a new rule, that only a new rule takes a key on whose answer
// both sides agree, and that the order of a merge never makes a later apply fail. Few merges may be in doubt.
func TestRules_RandomOverlaps(t *testing.T) {
	for _, u := range []universe{
		newUniverse(t, dict.TypeCIDR, "::/124 ::/125 ::8/125 ::/126 ::4/126 ::1 ::2 ::5 ::9 ::20", "::0 ::1 ::2 ::4 ::5 ::8 ::9 ::20"),
		newUniverse(t, dict.TypeCIDR, "::/124 ::/126 ::4/126 ::1 ::5 ::9 ::20 !::/124", "::0 ::1 ::4 ::5 ::8 ::9 ::20 ::30"),
		newUniverse(t, dict.TypeRegexp, "/^a@x$/ /^b@x$/ /^a@y$/ /^c@z$/ /^(a|b)@x$/ /@x$/ /@y$/ /@(x|y)$/ /^a@/ /./",
			"a@x b@x c@x a@y c@y a@z c@z d@z"),
	} {
		const rounds = 300
		random := rand.New(rand.NewPCG(1, 2))
		inDoubt := 0
		for range rounds {
			base := u.edit(random, u.edit(random, nil))
			theirs := u.edit(random, base)
			ours := u.edit(random, base)
			rules := NewRules(u.typ, u.text(base), u.text(theirs), u.text(ours))
			edit := rules.Merge()
			applied := rules.MergePreferringWanted()
			isRefused := isApplyRefused(u.typ, u.text(base), u.text(theirs), applied)
			if isRefused != (len(edit.Conflicts) > 0) || (!isRefused && !slices.Equal(applied, edit.Text)) {
				t.Fatalf("base %q, theirs %q, ours %q: the edit gives %q and %q, the apply %q and %t",
					base, theirs, ours, edit.Text, edit.Conflicts, applied, isRefused)
			}
			if isRefused {
				inDoubt++
				continue
			}
			if fault := u.judge(base, theirs, ours, applied); fault != "" {
				t.Fatalf("base %q, theirs %q, ours %q, merged %q: %s", base, theirs, ours, applied, fault)
			}
		}
		if inDoubt > rounds/10 {
			t.Errorf("%s: %d of %d merges are in doubt", u.patterns, inDoubt, rounds)
		}
	}
}

// judge returns what is wrong with a merged text, or "".
func (u universe) judge(base, theirs, ours []string, text []byte) string {
	var merged []string
	for line := range strings.Lines(string(text)) {
		merged = append(merged, strings.Fields(line)[0])
	}
	// A rule that the table has already is not new in the file.
	if hidden := cmp.Or(u.hiddenNewRule(base, theirs, merged), u.hiddenNewRule(slices.Concat(base, theirs), ours, merged)); hidden != "" {
		return hidden + " is hidden"
	}
	for _, key := range u.keys {
		agreed := u.answer(theirs, key)
		got := u.answer(merged, key)
		if agreed == u.answer(ours, key) && agreed != got && (got == "" || slices.Contains(base, got)) {
			return key + " has lost the answer on which both sides agree"
		}
	}

	// The next commit adds a comment, and the one after that copies the table.
	for _, next := range [][]byte{append(u.text(ours), "# comment\n"...), text} {
		again := NewRules(u.typ, u.text(ours), text, next).MergePreferringWanted()
		if isApplyRefused(u.typ, u.text(ours), text, again) {
			return fmt.Sprintf("the apply of %q is refused", next)
		}
	}
	return ""
}
