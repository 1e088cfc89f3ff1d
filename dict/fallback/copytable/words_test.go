package copytable_test

import (
	"maps"
	"testing"

	"postraft/dict/fallback/copytable"
)

func wordsOf(rule *copytable.Rule, cells ...string) copytable.Set {
	var list copytable.WordList
	for _, cell := range cells {
		for word := range rule.Words(cell) {
			list.Add(word, 1)
		}
	}
	return list.Set()
}

// TestRule_ProbeFor ensures that a part is replaced only if no collation could find it in a cell, or in a list in a cell.
func TestRule_ProbeFor(t *testing.T) {
	cells := []string{`{Ann.Lee,"o'hara"}`, "smtp:info@example.com", "Müller", "stra\xdfe"}
	byParts := &copytable.Rule{Separators: "@+", Delimiters: "+", Wildcards: "_"}
	whole := &copytable.Rule{}
	for _, test := range []struct {
		rule      *copytable.Rule
		key, want string
	}{
		{rule: byParts, key: "ann.lee@example.com", want: "ann.lee@example.com"},
		{rule: byParts, key: "ann@example.com", want: "{user}@example.com"},
		{rule: byParts, key: "o'hara+x@far.test", want: "o'hara+{extension}@{domain}"},
		{rule: byParts, key: "@far.test", want: "@{domain}"},
		{rule: byParts, key: "mueller", want: "mueller"},
		{rule: byParts, key: "muller", want: "muller"},
		{rule: byParts, key: "strase", want: "strase"},
		{rule: byParts, key: "a_n@far.test", want: "a_n@far.test"},
		{rule: byParts, key: "Zoe@far.test", want: "Zoe@far.test"},
		{rule: whole, key: "info@example.com", want: "info@example.com"},
		{rule: whole, key: "ann.lee@example.com", want: "{user}@{domain}"},
		{rule: &copytable.Rule{Doubt: "patterns"}, key: "zoe@far.test", want: "zoe@far.test"},
	} {
		if got := test.rule.ProbeFor(test.key, wordsOf(test.rule, cells...)).Key; got != test.want {
			t.Errorf("%s: got %s, want %s", test.key, got, test.want)
		}
	}
}

// TestRule_SharpS ensures that a key with ß, which Postfix sends without SMTPUTF8, counts as absent unless a collation could find it.
func TestRule_SharpS(t *testing.T) {
	const key = "straße@example.com"
	rule := &copytable.Rule{}
	for cell, want := range map[string]string{
		"ann@example.com":       "{user}@{domain}",
		"straße@example.com":    key,
		"STRAẞE@example.com":    key,
		"stra\xdfe@example.com": key,
		"strasse@example.com":   key,
		"strase@example.com":    key,
	} {
		if got := rule.ProbeFor(key, wordsOf(rule, cell)).Key; got != want {
			t.Errorf("with a row for %q: got %s, want %s", cell, got, want)
		}
	}
}

// TestCopy_SharpSWithoutRule ensures that a copy without words, which cannot rule out a row for a key with ß, gives no answer for it.
func TestCopy_SharpSWithoutRule(t *testing.T) {
	entries := map[string]string{"{spellings}": "yes", "{user}@{domain}": "NOKEY", "strasse@example.com": "OK box"}
	opened := copytable.NewFromStrings(func(key string) string { return entries[key] })
	for key, want := range map[string]copytable.Status{"zoë@example.com": copytable.NotFound, "straße@example.com": copytable.Unknown} {
		if got := opened.Lookup(key).Status; got != want {
			t.Errorf("%s: the status is %v, want %v", key, got, want)
		}
	}
}

// TestCopy_Lookup ensures that an answer needs a proof for its value and for the present rows.
func TestCopy_Lookup(t *testing.T) {
	rule := &copytable.Rule{}
	words := wordsOf(rule, "ann@example.com", "bob@example.com")
	entries := copytable.Header{QueryDigest: "q", Rule: rule}.Entries()
	entries["ann@example.com"] = "OK box"
	maps.Insert(entries, words.Buckets(copytable.WordsPrefix))
	maps.Insert(entries, copytable.Set{rule.ProbeFor("ann@example.com", words).Proof("OK box")}.Buckets(copytable.ProofsPrefix))
	lookUp := func(entries map[string]string, key string) copytable.Answer {
		return copytable.NewFromStrings(func(key string) string { return entries[key] }).Lookup(key)
	}

	if got := lookUp(entries, "ann@example.com"); got != (copytable.Answer{Status: copytable.Found, Value: "box"}) {
		t.Errorf("the asked key has %+v", got)
	}
	for _, key := range []string{"bob@example.com", "zoe@example.com", "{definition}"} {
		if got := lookUp(entries, key); got.Status != copytable.Unknown {
			t.Errorf("%s was never asked, but has %+v", key, got)
		}
	}
	for name, change := range map[string]map[string]string{
		"another value": {"ann@example.com": "OK other"},
		"a lost entry":  {"ann@example.com": ""},
		"another row":   maps.Collect(wordsOf(rule, "ann@example.com", "ann@example.com").Buckets(copytable.WordsPrefix)),
		"a later rule":  {"{rule}": "[]"},
	} {
		changed := maps.Clone(entries)
		maps.Copy(changed, change)
		opened := copytable.NewFromStrings(func(key string) string { return changed[key] })
		if got := opened.Lookup("ann@example.com"); got.Status != copytable.Unknown {
			t.Errorf("after %s, the key has %+v", name, got)
		}
	}
}

// TestCopy_Reuse ensures that repeated lookups allocate only the text of their template, and still notice each change of the entries.
func TestCopy_Reuse(t *testing.T) {
	const key = "zoe@example.com"
	rule := &copytable.Rule{Separators: "@"}
	words := wordsOf(rule, "ann@example.com")
	texts := copytable.Header{QueryDigest: "q", Rule: rule}.Entries()
	maps.Insert(texts, words.Buckets(copytable.WordsPrefix))
	maps.Insert(texts, copytable.Set{rule.ProbeFor(key, words).Proof("NOKEY")}.Buckets(copytable.ProofsPrefix))
	entries := map[string][]byte{}
	for name, text := range texts {
		entries[name] = []byte(text)
	}
	opened := copytable.New(func(key []byte) []byte { return entries[string(key)] })
	want := func(when string, status copytable.Status) {
		if got := opened.Lookup(key).Status; got != status {
			t.Fatalf("%s: the status is %v, want %v", when, got, status)
		}
	}

	if got := testing.AllocsPerRun(100, func() { want("at first", copytable.NotFound) }); got > 1 {
		t.Errorf("a lookup makes %v allocations", got)
	}
	for _, otherRule := range []string{`{"separators":"@","doubt":"patterns"}`, `{"separators":"@","gate":1}`} {
		entries["{rule}"] = []byte(otherRule)
		want(otherRule, copytable.Unknown)
		entries["{rule}"] = []byte(texts["{rule}"])
		want("after "+otherRule, copytable.NotFound)
	}
	entries[key] = []byte(copytable.WithdrawnValue)
	want("withdrawn", copytable.Unknown)
}
