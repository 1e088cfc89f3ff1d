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
		"two rules hide theirs together": {
			theirs: "/^(hr|jobs)@x$/ 1", ours: "/^h.*@x$/ 2; /^j.*@x$/ 3", want: "/^(hr|jobs)@x$/ 1; /^h.*@x$/ 2; /^j.*@x$/ 3",
		},
		"an old and a new rule hide ours together": {
			base: "/^h/ 1", theirs: "/^j.*@x$/ 2; /^h/ 1", ours: "/^h/ 1; /^(hr|jobs)@x$/ 3", want: "/^h/ 1; /^(hr|jobs)@x$/ 3; /^j.*@x$/ 2",
		},
		"two rules leave one key of theirs": {
			theirs: "/^(a|b)@(x|y)$/ 1", ours: "/^a@/ 2; /^[bc]@x$/ 3", want: "/^a@/ 2; /^[bc]@x$/ 3; /^(a|b)@(x|y)$/ 1",
		},
		"exceptions at both ends of a range": {
			theirs: "/^u[0-9]@x$/ 1", ours: "/^u0@x$/ 2; /^u9@x$/ 3", want: "/^u0@x$/ 2; /^u9@x$/ 3; /^u[0-9]@x$/ 1",
		},
		"two exceptions cancel their rule":       {theirs: "/^(a|b)@x$/ 1", ours: "/^a@x$/ 2; /^b@x$/ 3", want: doubt},
		"two halves cancel their network":        {theirs: "::/126 1", ours: "::/127 2; ::2/127 2", want: doubt},
		"their halves cancel our network":        {theirs: "::/127 2; ::2/127 2", ours: "::/126 1", want: doubt},
		"we copy their network below its halves": {theirs: "::/126 1", ours: "::/127 2; ::2/127 2; ::/126 1", want: doubt},
		"our replacement would be hidden if it followed their move": {
			base: "/^a@/ 1; /./ 2; /^b@x$/ 3", theirs: "/^a@/ 1; /^b@x$/ 3; /./ 2", ours: "/^a@/ 1; /^(a|b)@x$/ 4; /^b@x$/ 3",
			want: "/^a@/ 1; /^(a|b)@x$/ 4; /^b@x$/ 3",
		},
		"two halves agree with the whole":        {theirs: "::/126 1", ours: "::/127 1; ::2/127 1", want: "::/127 1; ::2/127 1; ::/126 1"},
		"our catch-all widens one above their rule": {
			base: "/@x$/ 1", theirs: "/@x$/ 1; /^p@/ 2", ours: "/@(x|y)$/ 1", want: "/@(x|y)$/ 1; /^p@/ 2",
		},
		"our catch-all stands where we delete a rule": {
			base: "/^old@x$/ 1", theirs: "/^old@x$/ 1; /^p@/ 2", ours: "/@x$/ 3", want: "/^p@/ 2; /@x$/ 3",
		},
		"our catch-all is for another domain": {theirs: "/^p@(y|z)$/ 1", ours: "/@x$/ 2", want: "/@x$/ 2; /^p@(y|z)$/ 1"},
		"two catch-alls":                      {theirs: "/@(x|y)$/ 1", ours: "/@(y|z)$/ 2", want: "/@(y|z)$/ 2; /@(x|y)$/ 1"},
		"rules for host names": {
			theirs: `/^mail\./ 1`, ours: `/\.x\.org$/ 2`, want: `/\.x\.org$/ 2; /^mail\./ 1`,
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

// TestRules_CatchAllLast ensures that a new catch-all goes below a new rule for particular local parts, whichever side is later.
func TestRules_CatchAllLast(t *testing.T) {
	const base = `/^a@x\.org$/ ann`
	catchAlls := []string{`/@x\.org$/`, `/^.+@x\.org$/`, `/^[^@]+@(y|x)\.org$/`, `!/^(a|b)@/`, `/^(?!postmaster@).*@x\.org$/`}
	particulars := []string{`/^pay@/`, `/^pay/`, `/payroll/`, `/^pay@x\.org/`, `/^pay@x.org$/`, `/^pay@x\.org$/`, `/^pay@x\.(com|org)$/`,
		`/^(?!test)pay\w*@x\.org$/`, `/^(\w+)\.\1@x\.org$/`}
	for _, catchAll := range catchAlls {
		for _, particular := range particulars {
			wide := lines(base + "; " + catchAll + " office")
			narrow := lines(base + "; " + particular + " pat")
			want := lines(base + "; " + particular + " pat; " + catchAll + " office")
			for _, sides := range [][2][]byte{{wide, narrow}, {narrow, wide}} {
				rules := NewRules(dict.TypePCRE, lines(base), sides[0], sides[1])
				edit := rules.Merge().Text
				applied := rules.MergePreferringWanted()
				if !slices.Equal(edit, want) || !slices.Equal(applied, want) || isApplyRefused(dict.TypePCRE, lines(base), sides[0], applied) {
					t.Errorf("theirs %q, ours %q: the edit gives %q, and the apply %q", sides[0], sides[1], edit, applied)
				}
			}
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

// isHidden reports whether a pattern of a list answers no key.
func (u universe) isHidden(patterns []string, line string) bool {
	return !slices.ContainsFunc(u.keys, func(key string) bool { return u.answer(patterns, key) == line })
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

// hiddenNewRule returns a new rule that answers some key on its own side, but none after the merge.
func (u universe) hiddenNewRule(base, side, merged []string) string {
	for _, line := range side {
		if !slices.Contains(base, line) && !u.isHidden(side, line) && u.isHidden(merged, line) {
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
		newUniverse(t, dict.TypeRegexp, "/^(a|b)@x$/ /^(b|c)@x$/ /^(c|d)@x$/ /^(a|d)@x$/ /^a@/ /^b@/ /^e@y$/ /^f@y$/ /@x$/",
			"a@x b@x c@x d@x e@x a@y b@y e@y f@y"),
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
