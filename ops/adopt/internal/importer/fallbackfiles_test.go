package importer

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/dict/source"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
)

// TestWriteFallbackFiles ensures that a duplicate follows its original, and that a rollback would delete only a new one.
func TestWriteFallbackFiles(t *testing.T) {
	dir := t.TempDir()
	from, err := source.Parse("fallback:mysql:" + filepath.Join(dir, "q.cf"))
	adopttest.Must(t, err)
	for _, step := range []struct {
		name        string
		original    string // empty if it is unreadable
		want        string
		wantCreated []string
	}{
		{name: "never readable"},
		{name: "new", original: "first", want: "first", wantCreated: []string{from.FallbackFile()}},
		{name: "edited", original: "second", want: "second"},
		{name: "no longer readable", want: "second"},
	} {
		from.Text = step.original
		created, err := WriteFallbackFiles(&plan.Plan{Tables: []*plan.Table{{}, {Fallback: &plan.Fallback{Source: from}}}}, dir)
		adopttest.Must(t, err)
		adopttest.WantLines(t, step.name, created, step.wantCreated...)
		if got, _ := os.ReadFile(from.FallbackFile()); string(got) != step.want {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
}
