package adoptedfile

import (
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// pairs returns the entries of a text such as "a=1 b=2".
func pairs(text string) *packed.Table {
	entries := new(packed.Table).Edit()
	for _, pair := range strings.Fields(text) {
		key, value, _ := strings.Cut(pair, "=")
		entries.Put([]byte(key), []byte(value))
	}
	return entries.Table()
}

// rules returns the entries of a pattern table with one line for each word, in which "_" stands for a space.
func rules(text string) *packed.Table {
	entries := new(packed.Table).Edit()
	for key, line := range pattern.Entries([]byte(strings.NewReplacer(" ", "\n", "_", " ").Replace(text) + "\n")) {
		entries.Put(key, line)
	}
	return entries.Table()
}

// TestEdit ensures that a table gets the changes of its file, keeps its own, and does not get an edit twice.
func TestEdit(t *testing.T) {
	const unknown = "?"
	for _, test := range []struct{ name, typ, base, file, table, want, conflicts string }{
		{"both add", "hash", "a=1", "a=1 b=1", "a=1 c=1", "a=1 b=1 c=1", ""},
		{"file changes and deletes", "hash", "a=1 b=1", "a=2", "a=1 b=1 c=1", "a=2 c=1", ""},
		{"table changes and deletes", "hash", "a=1 b=1", "a=1 b=1 c=1", "a=2", "a=2 c=1", ""},
		{"conflicts", "hash", "a=1 b=1 c=1", "a=2 c=2 d=2", "a=3 b=3 d=3", "a=3 b=3 d=3", "a b c d"},
		{"entries without a base", "hash", unknown, "a=1 b=1", "a=2 c=1", "a=2 b=1 c=1", "a"},
		{"stub", "hash", "a=1 b=1 c=1", "a=2 d=1", "a=1 b=1 c=1", "a=1 b=1 c=1 d=1", "a"},
		{"stub with a deleted entry", "hash", "a=1 b=1 c=1", "a=1 d=1", "b=1 c=1", "b=1 c=1 d=1", ""},
		{"stub with a deleted rule", "cidr", "::1_A ::2_A ::3_A", "::1_A ::4_A", "::2_A ::3_A", "::2_A ::3_A ::4_A", ""},
		{"empty file", "hash", "a=1", "", "a=1", "a=1", ""},
		{"half is deleted", "hash", "a=1 b=1 c=1 d=1", "a=1 b=1", "a=1 b=1 c=1 d=1", "a=1 b=1", ""},
		{"only key is renamed", "hash", "a=1", "b=1", "a=1", "b=1", ""},
		{"order", "regexp", "a b c", "a new b", "first a b c last", "first a new b last", ""},
		{"deleted neighbor", "regexp", "a b c", "a b new c", "a c", "a new c", ""},
		{"two blocks", "regexp", "a", "a if_/1/ x endif", "a if_/2/ y endif", "a if_/2/ y endif if_/1/ x endif", ""},
		{"one rule in two blocks", "regexp", "a", "a if_/1/ x endif", "a if_/2/ x endif", "a if_/2/ x endif if_/1/ x endif", ""},
		{"deleted network", "cidr", "::1_A ::2_A", "::1_B ::2_B", "::2_A", "::2_B", "::1"},
		{"changed network", "cidr", "::1_A ::2_A", "::2_A", "::1_B ::2_A", "::1_B ::2_A", "::1"},
		{"deleted rule", "regexp", "/a/_A /b/_A", "/a/_B /b/_B", "/b/_A /c/_A", "/b/_B /c/_A", "/a/"},
		{"changed rule", "pcre", "/a/_A /b/_A", "/a/_B /b/_A", "/a/_C /b/_A", "/a/_C /b/_A", "/a/"},
		{"file moves", "regexp", "a b", "b a", "a b c", "b c a", ""},
		{"table moves", "regexp", "a b", "a b c", "b a", "b c a", ""},
		{"rule would leave its block", "regexp", "if_/1/ /a/_A endif", "if_/2/ /a/_A endif", "if_/1/ /a/_A /b/_A endif",
			"if_/1/ /a/_A /b/_A endif", "/a/"},
		{"rules without a base", "regexp", unknown, "a new c", "a b c", "a b new c", ""},
	} {
		parse := pairs
		if test.typ != dict.TypeHash {
			parse = rules
		}
		edit := Edit{File: parse(test.file)}
		if test.base != unknown {
			edit.Base = parse(test.base)
		}
		entries := parse(test.table)
		for round := range 2 {
			m := edit.ApplyTo(fsm.DraftTable(entries, test.typ, dict.Settings{}))
			entries = m.Entries
			if entries.Digest() != parse(test.want).Digest() || strings.Join(m.Conflicts, " ") != test.conflicts {
				t.Errorf("%s, round %d: values %q after %+v", test.name, round, linesOf(entries), m)
			}
		}
	}
}

// TestEdit_Since ensures that only the changes since the text base are merged, and that a stub is recognized by what the text has lost.
func TestEdit_Since(t *testing.T) {
	const (
		base     = "a=1 b=1 c=1 old=new x=1 y=1 z=1"
		textBase = "a=1 b=1 c=1 old=old forgotten=1"
	)
	for name, test := range map[string]struct{ text, want string }{
		"unchanged":                    {text: textBase, want: base},
		"added, changed and deleted":   {text: "a=2 c=1 d=1 old=old forgotten=1", want: "a=2 c=1 d=1 old=new x=1 y=1 z=1"},
		"the old difference is edited": {text: "a=1 b=1 c=1 old=2 forgotten=2", want: "a=1 b=1 c=1 old=2 forgotten=2 x=1 y=1 z=1"},
		"stub":                         {text: "a=2 d=1", want: base + " d=1"},
	} {
		edit := Edit{Base: pairs(base), File: pairs(test.text)}.Since(pairs(textBase))
		merged := edit.ApplyTo(fsm.DraftTable(pairs(base), dict.TypeHash, dict.Settings{}))
		if merged.Entries.Digest() != pairs(test.want).Digest() {
			t.Errorf("%s: %+v", name, merged)
		}
	}
}

// TestEdit_BaseAfter ensures that the next base keeps an old difference, but that a stub leaves nothing for a repair to delete or change.
func TestEdit_BaseAfter(t *testing.T) {
	const (
		base     = "a=1 b=1 c=1 old=new x=1"
		textBase = "a=1 b=1 c=1 old=old forgotten=1"
	)
	for text, want := range map[string]string{
		textBase + " d=1":         base + " d=1",
		"d=1 old=old forgotten=1": "d=1 old=old",
	} {
		whole := Edit{Base: pairs(base), File: pairs(text)}
		if got := whole.BaseAfter(whole.Since(pairs(textBase))); got.Digest() != pairs(want).Digest() {
			t.Errorf("after the text %q, the base has the values %q, want %q", text, linesOf(got), want)
		}
	}
}

// TestEdit_ReplacedRules ensures that a pattern table keeps its rules if the file has lost most of them, but not if it has changed them.
func TestEdit_ReplacedRules(t *testing.T) {
	const base = "# ours\n/a/ OK\n/b/ OK\n/c/ OK\n"
	parse := func(text string) *packed.Table {
		entries, err := packed.Build(pattern.Entries([]byte(text)))
		if err != nil {
			t.Fatal(err)
		}
		return entries
	}
	for file, want := range map[string]struct{ deleted, spared int }{
		"# see regexp_table(5)\n":              {spared: 3},
		"/a/ OK\n":                             {spared: 2},
		"# ours\n/a/ OK\n/b/ OK\n":             {deleted: 1},
		"# ours\n/a/ HOLD\n/b/ HOLD\n/c/ OK\n": {deleted: 2},
	} {
		m := Edit{Base: parse(base), File: parse(file)}.ApplyTo(fsm.DraftTable(parse(base), dict.TypeRegexp, dict.Settings{}))
		if len(m.Deleted) != want.deleted || len(m.Spared) != want.spared {
			t.Errorf("%q: %s, want %+v", file, m.Counts(), want)
		}
	}
}
