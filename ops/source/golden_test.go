package source_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/source"
)

// TestSource_ReleasedIdentities ensures that the files in testdata/identities have the definitions, digests and logins that release 1.5.0
// gave them. Another definition would split a cluster during its upgrade, and another digest would make a fallback copy start again.
func TestSource_ReleasedIdentities(t *testing.T) {
	paths, err := filepath.Glob("testdata/identities/*.cf")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found %d files: %v", len(paths), err)
	}
	var got strings.Builder
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Base(path)
		kind, _, _ := strings.Cut(name, "-")
		fmt.Fprintf(&got, "%s\n%s\n", name, describeIdentities(t, dict.Name{Type: kind, Map: "/" + name}, string(text)))
	}

	want, err := os.ReadFile("testdata/identities/released.txt")
	if err != nil {
		t.Fatal(err)
	}
	if got.String() != string(want) {
		t.Errorf("got\n%s\nwant\n%s", got.String(), want)
	}
}

// describeIdentities returns all that identifies the source and the fallback copy of a table, one item on each line.
func describeIdentities(t *testing.T, table dict.Name, text string) string {
	t.Helper()
	whole := parseWithText(t, table.String(), text)
	definition, err := whole.Definition("t")
	if err != nil {
		t.Fatal(err)
	}
	fallback := parseWithText(t, "fallback:"+table.String(), text)
	copied, err := fallback.FallbackCopy("t")
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("  source %s\n  copy %s\n  server %s\n  login %s\n  database %s\n",
		definition, copied.QueryDigest, copied.Server, fallback.Login(), fallback.Database())
}

// parseWithText returns a source whose file has the given text.
func parseWithText(t *testing.T, name, text string) source.Source {
	t.Helper()
	parsed, err := source.Parse(name)
	if err != nil {
		t.Fatal(err)
	}
	parsed.Text = text
	return parsed
}
