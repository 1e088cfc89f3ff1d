package diff

import (
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
)

// TestCompareFile ensures that changes which are far apart get hunks of their own, with the line numbers of diff(1).
func TestCompareFile(t *testing.T) {
	lines := func(text string) []byte { return []byte(strings.ReplaceAll(text, " ", "\n") + "\n") }
	file := compareFile(adopttest.Settings(t), "main.cf", lines("a b c d e f g h"), lines("A b c d e f g h i j"), strings.Clone)
	adopttest.WantList(t, "the diff", file.Unified[2:], []string{
		"@@ -1,3 +1,3 @@", "-a", "+A", " b", " c",
		"@@ -7,2 +7,4 @@", " g", " h", "+i", "+j",
	})
	adopttest.WantEqual(t, "the added lines", file.Added, 3)
	adopttest.WantEqual(t, "the removed lines", file.Removed, 1)
}

// TestCompareFile_Ends ensures that an empty file and a missing final newline are described as patch(1) expects.
func TestCompareFile_Ends(t *testing.T) {
	const noNewline = `\ No newline at end of file`
	for name, test := range map[string]struct {
		before, after string
		want          []string
	}{
		"it was empty":         {before: "", after: "a\n", want: []string{"@@ -0,0 +1,1 @@", "+a"}},
		"it becomes empty":     {before: "a\n", after: "", want: []string{"@@ -1,1 +0,0 @@", "-a"}},
		"it gains the newline": {before: "a", after: "a\nb\n", want: []string{"@@ -1,1 +1,2 @@", "-a", noNewline, "+a", "+b"}},
		"it never has one":     {before: "a\nb", after: "A\nb", want: []string{"@@ -1,2 +1,2 @@", "-a", "+A", " b", noNewline}},
	} {
		file := compareFile(adopttest.Settings(t), "main.cf", []byte(test.before), []byte(test.after), strings.Clone)
		adopttest.WantList(t, name, file.Unified[2:], test.want)
	}
}
