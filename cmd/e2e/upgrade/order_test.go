package upgrade

// The folders in testdata are named by version. filepath.Glob sorts them as text, which puts 1.10.0 before 1.2.0.

import (
	"go/version"
	"path/filepath"
	"slices"
	"testing"
)

// sortNewestFirst sorts files such as testdata/1.9.0/tables by their release. The commits without a version come last.
func sortNewestFirst(files []string) {
	// Go's own versions have the same form, apart from their prefix.
	versionOf := func(file string) string { return "go" + filepath.Base(filepath.Dir(file)) }
	slices.SortStableFunc(files, func(a, b string) int { return version.Compare(versionOf(b), versionOf(a)) })
}

// TestSortNewestFirst ensures that releases are sorted by number.
func TestSortNewestFirst(t *testing.T) {
	got := []string{"0ee4112/tables", "1.1.0/tables", "1.10.0/tables", "1.9.0/tables", "2.0.0/tables"}
	want := []string{"2.0.0/tables", "1.10.0/tables", "1.9.0/tables", "1.1.0/tables", "0ee4112/tables"}
	sortNewestFirst(got)
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
