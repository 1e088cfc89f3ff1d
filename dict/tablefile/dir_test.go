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

func TestListDir_RefusesDoubtfulNames(t *testing.T) {
	for _, names := range [][]string{{"virtual", "access", "virtual.csv"}, {"virtual~"}, {"postraft.tokens.csv"}} {
		dir := t.TempDir()
		for _, name := range names {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		files, err := tablefile.ListDir(dir)
		if err == nil {
			err = tablefile.CheckDistinct(files)
		}
		if !errors.Is(err, dict.ErrBadSource) || !strings.Contains(err.Error(), names[0]) {
			t.Errorf("%q: got %v, want an error that names the file", names, err)
		}
	}
}

// TestDirFile_Among ensures that a file goes to the table with its whole name, unless it could be the export of another table.
func TestDirFile_Among(t *testing.T) {
	types := map[string]string{
		"clients.cidr":  dict.TypeCIDR,
		"header_checks": dict.TypePCRE,
		"body.regexp":   dict.TypePCRE,
		"both.cidr":     dict.TypeCIDR,
		"both":          dict.TypeCIDR,
	}
	for name, want := range map[string]string{
		"clients.cidr":      "cidr:clients.cidr",
		"clients.cidr.cidr": "cidr:clients.cidr",
		"header_checks":     "pcre:header_checks",
		"body.regexp":       "pcre:body.regexp",
		"both.cidr":         "cidr:both",
		"both.cidr.cidr":    "cidr:both.cidr",
		"new.cidr":          "cidr:new",
	} {
		file, err := tablefile.ParseFileName(name)
		file = file.Among(types)
		if got := file.Type + ":" + file.Table; err != nil || got != want {
			t.Errorf("%s is for %s, want %s: %v", name, got, want, err)
		}
	}
}
