package config

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict"
)

// TestAliases_Parse ensures that aliases are taken from lists, and that what cannot be one is refused.
func TestAliases_Parse(t *testing.T) {
	s, _, err := loaded(t, "alias = hash:/etc/postfix/virtual=virtual,\n  proxy:inline:{ {a = b} c=d }=raft:other\n", nil)
	if err != nil {
		t.Fatal(err)
	}
	got, err := s.reloadable.ProxyAliases()
	if err != nil || fmt.Sprint(got) != "map[hash:/etc/postfix/virtual:virtual inline:{ {a = b} c=d }:other]" {
		t.Errorf("got %v, %v", got, err)
	}
	for text, want := range map[string]string{
		"x":                   "want TYPE:NAME=TABLE",
		"x=y":                 "want TYPE:NAME=TABLE",
		"hash:=y":             "want TYPE:NAME=TABLE",
		"raft:x=y":            "cannot be an alias",
		"hash:/x=a/b":         "table name",
		"hash:/x=a hash:/x=b": "hash:/x is mapped to both a and b",
	} {
		if _, _, err := loaded(t, "alias = "+text+"\n", nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: %v, want %q", text, err, want)
		}
	}
}

// TestMirrors_Refused ensures that what cannot be a mirror is refused at the start.
func TestMirrors_Refused(t *testing.T) {
	for text, want := range map[string]string{
		"virtual":                      "want TABLE=TYPE:PATH",
		"virtual=lmdb:relative":        "absolute path",
		"a/b=lmdb:/x":                  "table name",
		"virtual=mysql:/x":             "cannot be mirrored",
		"a=lmdb:/x, b=hash:/x":         "listed twice",
		"virtual=lmdb:/etc/../x":       "absolute path",
		"virtual=pipemap:{raft:b}":     "absolute path",
		"a=lmdb:/x\nwatch_file = a=/x": "would overwrite the file",

		"{a = lmdb:/x y}\nwatch_file = {a = /x y}": "would overwrite the file",
		"{a=lmdb:/x y":   "table name",
		"{a=lmdb:/x y}z": "table name",
	} {
		if _, _, err := loaded(t, "mirror = "+text+"\n", nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// TestSources_Refused ensures that a table has one source, and that an interval is for a table that has one.
func TestSources_Refused(t *testing.T) {
	const source = "source = a=command:/bin/true\n"
	for text, want := range map[string]string{
		source + "watch_file = a=/x":           "table a has another source, or a watch_file",
		source + "source_interval = 1m, b=10s": "table b has no source",
	} {
		if _, _, err := loaded(t, text+"\n", nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// FuzzTableWords ensures that no word of the settings alias, mirror and watch_file does harm, and that what is taken
// is a name of a raft table with a table or a file of Postfix's.
func FuzzTableWords(f *testing.F) {
	for _, word := range []string{"virtual=lmdb:/etc/postfix/virtual", "proxy:hash:/a=b=virtual",
		"inline:{a=b}=raft:virtual", "=", ":", "a=:/", "a=lmdb:/../x", "a={"} {
		f.Add(word)
	}
	f.Fuzz(func(t *testing.T, word string) {
		if m, err := parseMirror(word); err == nil && (dict.CheckTableName(m.Table) != nil || !filepath.IsAbs(m.Target.Map)) {
			t.Errorf("mirror %q: %+v", word, m)
		}
		if a, err := ParseAlias(word); err == nil && (dict.CheckTableName(a.Table) != nil || !strings.Contains(a.Name, ":")) {
			t.Errorf("alias %q: %+v", word, a)
		}
		if f, err := parseWatchFile(word); err == nil && (dict.CheckTableName(f.Table) != nil || f.Path == "") {
			t.Errorf("watch_file %q: %+v", word, f)
		}
	})
}
