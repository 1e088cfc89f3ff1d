package diff

import (
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
)

// TestCompareFile ensures that changes which are far apart get hunks of their own, with the line numbers of diff(1).
func TestCompareFile(t *testing.T) {
	lines := func(text string) []byte { return []byte(strings.ReplaceAll(text, " ", "\n") + "\n") }
	file := compareFile(adopttest.Settings(t), "main.cf", lines("a b c d e f g h"), lines("A b c d e f g h i j"))
	adopttest.WantList(t, "the diff", file.Unified[2:], []string{
		"@@ -1,3 +1,3 @@", "-a", "+A", " b", " c",
		"@@ -7,2 +7,4 @@", " g", " h", "+i", "+j",
	})
	adopttest.WantEqual(t, "the added lines", file.Added, 3)
	adopttest.WantEqual(t, "the removed lines", file.Removed, 1)
}
