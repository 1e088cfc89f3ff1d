package adopt

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/proxy"
)

// TestLoad_Genuine ensures that what a genuine Postfix would answer is what is taken: the text only where the database
// was made of it, and rules only where both skip the same lines.
func TestLoad_Genuine(t *testing.T) {
	testkit.Slow(t)
	g := newGenuine(t)
	same := g.write("same", "A@b.c one\n\"q t\"@x  y\tz\na@b.c two\nnoval\nlong value\n  goes on\n")
	stale := g.write("stale", "a 1\nb 2\nc 3\n")
	gone := g.write("gone", "a 1\n")
	never := g.write("never", "a 1\n")
	empty := g.write("empty", "# nothing\n")
	for _, table := range []string{"hash:" + same, "lmdb:" + stale, "btree:" + gone, "hash:" + empty} {
		g.postmap("postmap", table)
	}
	g.write("stale", "a 1\nb changed\nd 4\n")
	os.Remove(gone)
	text := g.write("text", "a 1\nb 2\n")
	nets := g.write("nets", "10.0.0.0/8 OK\n1.2.3.4/33 no\n")
	odd := g.write("odd", "/a(*COMMIT)/ b\n")
	for _, test := range []struct{ table, want string }{
		{"hash:" + same, "text 3 entries, 36 bytes, 2 warnings"},
		{"lmdb:" + stale, "database 3 entries, 6 bytes, 0 warnings; the raft table gets the entries of the database"},
		{"btree:" + gone, "database 1 entries, 2 bytes, 0 warnings"},
		{"hash:" + never, "error: open database " + never + ".db: No such file"},
		{"hash:" + empty, "text 0 entries, 0 bytes, 0 warnings"},
		{"texthash:" + text, "text 2 entries, 4 bytes, 0 warnings"},
		{"texthash:/nowhere", "error: open /nowhere: no such file"},
		{"hash:relative", "error: its name is relative"},
		{"cidr:" + nets, "text 1 entries, 28 bytes, 1 warnings"},
		{"pcre:" + odd, "error: " + odd + ", line 1: at offset 2: (*COMMIT) is not supported: Postfix accepts it"},
	} {
		name, _ := dict.ParseName(test.table)
		s, err := load(t.Context(), g.postfix, name, true)
		got := ""
		if err != nil {
			got = "error: " + err.Error()
		} else {
			got = fmt.Sprintf("%s %d entries, %d bytes, %d warnings", s.Kind, s.Entries, s.Bytes, len(s.Warnings))
			if _, n, ok := strings.Cut(s.note, "does not match its database;"); ok {
				got += ";" + n
			}
		}
		if !strings.HasPrefix(got, test.want) || err == nil && s.note == "" && got != test.want {
			t.Errorf("%s: %s, want %s", test.table, got, test.want)
		}
	}
}

// entries returns the entries of a source as words.
func entries(s *Source) (words []string) {
	for k, v := range s.all {
		words = append(words, string(k)+"="+string(v))
	}
	return words
}

// TestLoad_Listing ensures that a database that cannot be listed is loaded from its text, and that the keys of a database stay
// as they are.
func TestLoad_Listing(t *testing.T) {
	path := t.TempDir() + "/v"
	if err := os.WriteFile(path, []byte("a 1\nb 2\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	cannot := scripted(func(string, []string, string) (string, string, error) {
		return "", "postmap: fatal: table cdb:/x.cdb: sequence operation is not supported\n", &exec.ExitError{}
	})
	s, err := load(t.Context(), cannot, dict.Name{Type: "cdb", Map: path}, true)
	if err != nil || s.Kind != SourceText || s.Entries != 2 || s.note == "" {
		t.Errorf("%+v, %v", s, err)
	}
	list := scripted(func(string, []string, string) (string, string, error) {
		return "\u00c4b\t1\n\"q t\"@x\ty  z\n", "", nil
	})
	for utf8, want := range map[bool]string{true: "[\"q t\"@x=y  z \u00c4b=1]", false: "[\"q t\"@x=y  z \u00c4b=1]"} {
		s, err := load(t.Context(), list, dict.Name{Type: "hash", Map: path + "-gone"}, utf8)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(entries(s)); got != want {
			t.Errorf("utf8 %v: %s, want %s", utf8, got, want)
		}
	}
}

// TestPlan_WholeWay ensures that import and verification work, that they find what differs, and that a raft table
// with something else in it is kept.
func TestPlan_WholeWay(t *testing.T) {
	testkit.Slow(t)
	g := newGenuine(t, "virtual_alias_maps = hash:$config_directory/virtual",
		"smtpd_client_restrictions = check_client_access cidr:$config_directory/nets",
		"header_checks = pcre:$config_directory/headers", "smtp_sasl_password_maps = hash:$config_directory/secret")
	virtual := g.write("virtual", "Info@Example.com a@x\nStra\u00dfe b@x\n\"a b\"@x c\n")
	g.postmap("postmap", "hash:"+virtual)
	g.write("nets", "if !10.1.0.0/16\n10.0.0.0/8 OK\nendif\n2001:db8::/32 six\n")
	g.write("headers", "/^Subject: .*(lottery|prize)s?\\b/ HOLD $1\n/^X-(?!ok)\\w+:/ WARN\n")
	secret := g.write("secret", "h u:p\n")
	g.postmap("postmap", "hash:"+secret)
	os.Chmod(secret, 0o600)
	agent := newClient(t)
	fresh := func(o Options) *Plan {
		t.Helper()
		s, err := Read(t.Context(), g.postfix)
		if err != nil {
			t.Fatal(err)
		}
		p, err := NewPlan(s, o)
		if err == nil {
			err = p.Load(t.Context(), g.postfix)
		}
		if err == nil {
			err = p.Compare(t.Context(), agent)
		}
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	p := fresh(Options{})
	if got := len(p.Shared()); got != 3 {
		t.Errorf("%d tables are shared", got)
	}
	for i := range 2 { // a second time changes nothing
		if err := p.Import(t.Context(), agent); err != nil {
			t.Fatal(err)
		}
		if err := p.Verify(t.Context(), g.postfix, agent); err != nil {
			t.Fatal(err)
		}
		for _, table := range p.Verified() {
			c := table.Check
			if c == nil || c.Absent < absentKeys || c.Found < table.Source.Entries || len(c.Differences) > 0 || table.State != Equal {
				t.Errorf("%s: %+v", table.Name, c)
			}
			if i > 0 && table.Counts.Added+table.Counts.Changed+table.Counts.Removed > 0 {
				t.Errorf("%s: %+v", table.Name, table.Counts)
			}
		}
		if len(p.Verified()) != 3 {
			t.Errorf("%d tables are proved", len(p.Verified()))
		}
		p = fresh(Options{})
	}
	// What a raft table says otherwise is found: another value, a key that is lost, one too many, a rule.
	change := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	rules := func(name, typ, text string) {
		t.Helper()
		_, err := agent.Import(t.Context(), name, tables.ImportOptions{Type: typ, Force: true}, pattern.Entries([]byte(text)))
		change(err)
	}
	_, err := agent.Delete(t.Context(), "virtual", []byte("strasse"), false)
	change(err)
	change(agent.Put(t.Context(), "virtual", []byte("info@example.com"), []byte("other"), false))
	change(agent.Put(t.Context(), "virtual", []byte("x0\"a b\"@x"), []byte("one too many"), false))
	rules("nets", dict.TypeCIDR, "if !10.1.0.0/16\n10.0.0.0/9 OK\nendif\n2001:db8::/32 six\n")
	rules("headers", dict.TypePCRE, "/^Subject: .*(lottery|prize)s?\\b/ HOLD other\n/^X-(?!ok)\\w+:/ WARN\n")
	if err := p.Verify(t.Context(), g.postfix, agent); err != nil {
		t.Fatal(err)
	}
	found := map[string]int{}
	for _, table := range p.Shared() {
		for _, d := range table.Check.Differences {
			found[strings.ToLower(d.Key)]++
		}
	}
	for _, key := range []string{"strasse", "10.255.255.255", "info@example.com"} {
		if found[key] == 0 {
			t.Errorf("the difference at %s was not found: %v", key, found)
		}
	}
	if len(found) < 4 || len(p.Verified()) != 0 {
		t.Errorf("%v; proved: %d", found, len(p.Verified()))
	}

	// A table that Postfix cannot answer for is left out alone.
	p = fresh(Options{Keep: true})
	change(os.Remove(virtual + ".db"))
	change(p.Verify(t.Context(), g.postfix, agent))
	if c := p.byName["hash:"+virtual].Check; len(p.Verified()) != 2 || !strings.Contains(c.Error, "open database") {
		t.Errorf("%d tables are proved; %+v", len(p.Verified()), c)
	}
	g.postmap("postmap", "hash:"+virtual)

	change(fresh(Options{Replace: true}).Import(t.Context(), agent))
	change(agent.Put(t.Context(), "virtual", []byte("info@example.com"), []byte("changed"), false))
	change(agent.ChangeTable(t.Context(), &fsm.Drop{Table: "nets"}))
	change(agent.ChangeTable(t.Context(), &fsm.Create{Table: "nets", Type: dict.TypeHash}))
	p = fresh(Options{Only: []string{"hash:" + virtual}})
	change(p.Import(t.Context(), agent))
	if v, err := agent.Get(t.Context(), "virtual", []byte("info@example.com"), true, false); string(v.Value) != "changed" {
		t.Errorf("kept: %s, %v", v.Value, err)
	}
	p = fresh(Options{Only: []string{"hash:" + virtual}, Replace: true})
	change(p.Import(t.Context(), agent))
	if v, err := agent.Get(t.Context(), "virtual", []byte("info@example.com"), true, false); string(v.Value) != "a@x" {
		t.Errorf("replaced: %s, %v", v.Value, err)
	}
	if err := fresh(Options{Replace: true}).Import(t.Context(), agent); err == nil ||
		!strings.Contains(err.Error(), "a different type") {
		t.Errorf("another type: %v", err)
	}
	if p := fresh(Options{Only: []string{"hash:" + secret}}); len(p.Shared()) != 1 {
		t.Error("a private table that was named is not shared")
	}
}

// TestVerifyKeys ensures that there are always enough keys, none of the absent ones is held, and rules get keys that
// match each of them.
func TestVerifyKeys(t *testing.T) {
	rules := &Source{Type: dict.TypePCRE, text: []byte(`/^a[bc]{2}(x|yy)+@\d\.test$/ 1
if !/^q/
/(?<=foo)bar\.baz/ 2
endif
,/path/, 3
`)}
	nets := &Source{Type: dict.TypeCIDR, text: []byte("10.1.0.0/16 a\n[2001:db8::]/32 b\n255.255.255.255 c\n::/0 d\n")}
	for _, source := range []*Source{rules, nets} {
		keys, absent := verifyKeys(source, []*Source{rules, nets})
		if absent < absentKeys || len(keys) <= absent {
			t.Errorf("%d keys, %d of them absent", len(keys), absent)
		}
		seen := map[string]bool{}
		for _, key := range keys {
			if seen[key] {
				t.Errorf("%s twice", key)
			}
			seen[key] = true
		}
		for _, want := range []string{"abbx@0.test", "ABBX@0.TEST", "foobar.baz", "/path/", "10.1.0.0", "10.1.255.255",
			"10.0.255.255", "10.2.0.0", "2001:db8::", "2001:db9::", "255.255.255.255"} {
			if !seen[want] {
				t.Errorf("%s is not asked for", want)
			}
		}
	}
}

// TestLookupPostfix ensures that answers find their keys, whatever the keys hold, and that failures are errors.
func TestLookupPostfix(t *testing.T) {
	answer := func(out, said string, err error) proxy.Postfix {
		return scripted(func(string, []string, string) (string, string, error) { return out, said, err })
	}
	keys := []string{"a", "a\tb", "none", "A b", "z"}
	got, err := lookupPostfix(t.Context(), answer("a\t1\na\tb\t2\nA b\t\n", "", nil), "hash:x", keys)
	if err != nil || fmt.Sprint(got) != "[{true 1} {true 2} {false } {true } {false }]" {
		t.Errorf("%v, %v", got, err)
	}
	exit := exec.Command("false").Run()
	warned := answer("", "postmap: warning: x\n", exit)
	if got, err := lookupPostfix(t.Context(), warned, "hash:x", keys); err != nil || got[0].Found {
		t.Errorf("nothing found: %v, %v", got, err)
	}
	for _, bad := range []proxy.Postfix{answer("", "postmap: fatal: table x: query error\n", exit), answer("a\t1\n", "", exit),
		answer("q\t1\n", "", nil), answer("", "", errors.New("it does not run"))} {
		if got, err := lookupPostfix(t.Context(), bad, "hash:x", keys); err == nil {
			t.Errorf("%v", got)
		}
	}
}

// TestParsePair ensures that pairs are read as the plan prints them.
func TestParsePair(t *testing.T) {
	for word, want := range map[string]string{
		"hash:/a=b":              "hash:/a proxy:raft:b false",
		"hash:/a=raft:b":         "hash:/a proxy:raft:b false",
		"hash:/a=>proxy:hash:/a": "hash:/a proxy:hash:/a true",
		"hash:/a":                "ERROR", "a=b": "ERROR", "hash:/a=b/c": "ERROR", "hash:/a=>x": "ERROR", "": "ERROR",
	} {
		pair, err := ParsePair(word)
		got := "ERROR"
		if err == nil {
			got = fmt.Sprint(pair.Old, " ", pair.New, " ", pair.NeedsAlias())
		}
		if got != want {
			t.Errorf("%s: %s, want %s", word, got, want)
		}
	}
}

// TestVerifyKeys_Text ensures that the keys of lines that gave no entry are asked for too, beside those of the database.
func TestVerifyKeys_Text(t *testing.T) {
	t.Parallel()
	g := newGenuine(t)
	g.postmap("postmap", "hash:"+g.write("v", "old 1\nroot: 2\n"))
	s, err := load(t.Context(), g.postfix, dict.Name{Type: "hash", Map: g.write("v", "new 1\n\"a b\" \xe4\nalone\n")}, true)
	if err != nil {
		t.Fatal(err)
	}
	if keys, _ := verifyKeys(s, nil); fmt.Sprint(keys[:5]) != `[old root: new "a b" alone]` {
		t.Errorf("%q", keys[:5])
	}
}
