package load

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/proxy/postcmd"
)

// TestLoad_Genuine ensures that what a genuine Postfix would answer is what is taken: the text only where the database
// was made of it, and rules only where both skip the same lines.
func TestLoad_Genuine(t *testing.T) {
	testkit.Slow(t)
	g := adopttest.NewPostfix(t)
	same := g.Write("same", "A@b.c one\n\"q t\"@x  y\tz\na@b.c two\nnoval\nlong value\n  goes on\n")
	stale := g.Write("stale", "a 1\nb 2\nc 3\n")
	gone := g.Write("gone", "a 1\n")
	never := g.Write("never", "a 1\n")
	empty := g.Write("empty", "# nothing\n")
	for _, table := range []string{"hash:" + same, "lmdb:" + stale, "btree:" + gone, "hash:" + empty} {
		g.Postmap(table)
	}
	g.Write("stale", "a 1\nb changed\nd 4\n")
	os.Remove(gone)
	text := g.Write("text", "a 1\nb 2\n")
	nets := g.Write("nets", "10.0.0.0/8 OK\n1.2.3.4/33 no\n")
	odd := g.Write("odd", "/a(*COMMIT)/ b\n")
	for _, test := range []struct{ table, want string }{
		{"hash:" + same, "text 3 entries, 36 bytes, 2 warnings"},
		{"lmdb:" + stale, "database 3 entries, 6 bytes, 0 warnings; {Added:[d] Changed:[b] Deleted:[c]}"},
		{"btree:" + gone, "database 1 entries, 2 bytes, 0 warnings"},
		{"hash:" + never, "error: open database " + never + ".db: no such file"},
		{"hash:" + empty, "text 0 entries, 0 bytes, 0 warnings"},
		{"texthash:" + text, "text 2 entries, 4 bytes, 0 warnings"},
		{"texthash:/nowhere", "error: open /nowhere: no such file"},
		{"hash:relative", "error: its name is relative"},
		{"cidr:" + nets, "text 1 entries, 28 bytes, 1 warnings"},
		{"pcre:" + odd, "error: " + odd + ", line 1: at offset 2: (*COMMIT) is not supported: Postfix accepts it"},
	} {
		name, _ := dict.ParseName(test.table)
		s, err := Table(t.Context(), g.Run, name, true)
		got := ""
		if err != nil {
			got = "error: " + err.Error()
		} else {
			got = fmt.Sprintf("%s %d entries, %d bytes, %d warnings", s.Kind, s.Entries, s.Bytes, len(s.Warnings))
			if s.TextMismatch != nil {
				got += fmt.Sprintf("; %+v", *s.TextMismatch)
			}
		}
		if !strings.HasPrefix(got, test.want) || err == nil && s.Note == "" && got != test.want {
			t.Errorf("%s: %s, want %s", test.table, got, test.want)
		}
	}
}

// entries returns the entries of a source as words.
func entries(s *Source) (words []string) {
	for k, v := range s.All {
		words = append(words, string(k)+"="+string(v))
	}
	return words
}

// TestLoad_Listing ensures that the keys of a database stay as they are.
func TestLoad_Listing(t *testing.T) {
	path := t.TempDir() + "/v"
	if err := os.WriteFile(path+".db", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	list := adopttest.Scripted(func(string, []string, string) (string, string, error) {
		return "\u00c4b\t1\n\"q t\"@x\ty  z\n", "", nil
	})
	for utf8, want := range map[bool]string{true: "[\"q t\"@x=y  z \u00c4b=1]", false: "[\"q t\"@x=y  z \u00c4b=1]"} {
		s, err := Table(t.Context(), list, dict.Name{Type: "hash", Map: path}, utf8)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(entries(s)); got != want {
			t.Errorf("utf8 %v: %s, want %s", utf8, got, want)
		}
	}
}

// TestLoad_MissingDatabase ensures that postmap(1) does not run for a missing database, because its failure takes a second.
func TestLoad_MissingDatabase(t *testing.T) {
	postfix := adopttest.Scripted(func(program string, _ []string, _ string) (string, string, error) {
		if program == "postmap" {
			t.Error("postmap has run")
		}
		return "", "", errors.New("not scripted")
	})
	_, err := Table(t.Context(), postfix, dict.Name{Type: "hash", Map: t.TempDir() + "/v"}, true)
	if !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want an error about the missing file", err)
	}
}

// TestLookupPostfix ensures that answers find their keys, whatever the keys hold, and that failures are errors.
func TestLookupPostfix(t *testing.T) {
	answer := func(out, said string, err error) postcmd.Postfix {
		return adopttest.Scripted(func(string, []string, string) (string, string, error) { return out, said, err })
	}
	keys := []string{"a", "a\tb", "none", "A b", "z"}
	got, err := AskPostmap(t.Context(), answer("a\t1\na\tb\t2\nA b\t\n", "", nil), "hash:x", keys)
	if err != nil || fmt.Sprint(got) != "[{true 1} {true 2} {false } {true } {false }]" {
		t.Errorf("%v, %v", got, err)
	}
	exit := exec.Command("false").Run()
	warned := answer("", "postmap: warning: x\n", exit)
	if got, err := AskPostmap(t.Context(), warned, "hash:x", keys); err != nil || got[0].Found {
		t.Errorf("nothing found: %v, %v", got, err)
	}
	for _, bad := range []postcmd.Postfix{answer("", "postmap: fatal: table x: query error\n", exit), answer("a\t1\n", "", exit),
		answer("q\t1\n", "", nil), answer("", "", errors.New("it does not run"))} {
		if got, err := AskPostmap(t.Context(), bad, "hash:x", keys); err == nil {
			t.Errorf("%v", got)
		}
	}
}

// TestLoad_ExtraKeys ensures that every key of a text is tested: either the content has it as it is written, or it is among the ExtraKeys.
func TestLoad_ExtraKeys(t *testing.T) {
	path := t.TempDir() + "/v"
	const text = "# comment\nplain 1\nUpper 2\n  continued\nnovalue\nlast 3"
	if err := errors.Join(os.WriteFile(path, []byte(text), 0o644), os.WriteFile(path+".db", nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	for listing, want := range map[string]string{
		"plain\t1\nupper\t2  continued\nlast\t3\n": "text [Upper novalue]",
		"plain\t1\nupper\t2  continued\n":          "database [Upper novalue last]",
	} {
		postfix := adopttest.Scripted(func(string, []string, string) (string, string, error) { return listing, "", nil })
		s, err := Table(t.Context(), postfix, dict.Name{Type: "hash", Map: path}, true)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(s.Kind, " ", s.ExtraKeys); got != want {
			t.Errorf("with the database %q: got %s, want %s", listing, got, want)
		}
	}
}
