package tablefile_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/tablefile"
)

func TestListDir_NamesGiveTablesAndFormats(t *testing.T) {
	dir := t.TempDir()
	texts := map[string]string{
		"virtual":         "# ticket 7\nInfo@example.com ann@example.com\n",
		"local.aliases":   "root: ann, bob\n",
		"people.CSV":      "key,value,note\nann@example.com,OK,sales\n",
		"clients.cidr":    "192.0.2.0/24 REJECT\n",
		"old.cidr.regexp": "/x/ REJECT\n",
		"example.com":     "a b\n",
		".gitignore":      "?",
		"README":          "?",
		"notes.md":        "?",
		"sub/virtual":     "?",
	}
	for name, text := range texts {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("example.com", filepath.Join(dir, "link")); err != nil {
		t.Fatal(err)
	}

	files, err := tablefile.ListDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(dir, file.Name))
		if err != nil {
			t.Fatal(err)
		}
		content, err := file.Load(strings.NewReader(string(text)), dict.SourceOptions{})
		description := describe(content, err)
		if err == nil && dict.IsPattern(file.Type) {
			description = fmt.Sprint(content.Len(), " rule")
		}
		got = append(got, fmt.Sprintf("%s:%s %s", file.Type, file.Table, description))
	}
	want := []string{
		"cidr:clients 1 rule",
		"hash:example.com a=b",
		"hash:link a=b",
		"hash:local root=ann, bob",
		"regexp:old.cidr 1 rule",
		"hash:people ann@example.com=OK #sales",
		"hash:virtual info@example.com=ann@example.com #ticket 7",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestParseFileNames_RefusesDoubtfulNames(t *testing.T) {
	for _, names := range [][]string{{"virtual", "access", "virtual.csv"}, {"virtual~"}, {"postraft.tokens.csv"}} {
		_, err := tablefile.ParseFileNames(names)
		if !errors.Is(err, dict.ErrBadSource) || !strings.Contains(err.Error(), names[0]) {
			t.Errorf("%q: got %v, want an error that names the file", names, err)
		}
	}
}
