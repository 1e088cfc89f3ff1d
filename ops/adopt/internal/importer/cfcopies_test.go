package importer

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"postraft/dict/source"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
)

// TestWriteCFCopies_Private ensures that other users cannot read the copy of a password, whatever was in its place before, and that
// the agent's group can.
func TestWriteCFCopies_Private(t *testing.T) {
	const text = "password = secret\n"
	for name, prepare := range map[string]func(path string) error{
		"nothing":       func(string) error { return nil },
		"a public file": func(path string) error { return os.WriteFile(path, nil, 0o666) },
		"a link to a public file": func(path string) error {
			return errors.Join(os.WriteFile(path+".public", nil, 0o666), os.Symlink(path+".public", path))
		},
	} {
		runDir := t.TempDir()
		path := filepath.Join(t.TempDir(), "virtual.cf.postraft")
		if err := prepare(path); err != nil {
			t.Fatal(err)
		}
		group := os.Getegid()
		if os.Geteuid() == 0 {
			group = 4711
		}
		if err := os.Chown(runDir, -1, group); err != nil {
			t.Fatal(err)
		}

		p := mustPlan(t, plan.Options{}, "virtual_alias_maps = mysql:/virtual.cf")
		p.Tables[0].Source = &load.Source{Kind: load.SourceServer, File: path, CFCopyText: text}
		if err := WriteCFCopies(p, runDir); err != nil {
			t.Fatal(err)
		}
		info, err := os.Lstat(path)
		if err != nil {
			t.Fatal(err)
		}
		if info.Mode() != 0o640 || int(info.Sys().(*syscall.Stat_t).Gid) != group || info.Size() != int64(len(text)) {
			t.Errorf("after %s, the copy has the mode %v and %d bytes", name, info.Mode(), info.Size())
		}
	}
}

// TestUpdateCFCopies_Private ensures that a copy is still private after an edit of its original was carried over.
func TestUpdateCFCopies_Private(t *testing.T) {
	path := filepath.Join(t.TempDir(), "virtual.cf.postraft")
	if err := os.WriteFile(path, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	update := cfCopyUpdate{
		cfCopy:  source.Duplicate{Path: path},
		updated: source.Source{Text: "password = new\n"},
	}
	edits := OriginalEdits{runDir: t.TempDir(), cfCopyUpdates: []cfCopyUpdate{update}}
	if err := edits.updateCFCopies(t.Context(), func(string) {}); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o640 || info.Size() == 0 {
		t.Errorf("the copy is %+v, %v", info, err)
	}
}

// TestWriteFallbackFiles ensures that only a new copy gets untested settings, and that a rollback would delete only a new .cf copy.
func TestWriteFallbackFiles(t *testing.T) {
	dir := t.TempDir()
	table := "mysql:" + filepath.Join(dir, "q.cf")
	from, err := source.Parse("fallback:" + table)
	adopttest.Must(t, err)
	for _, step := range []struct {
		name, text  string
		recorded    string // the copy from an earlier run
		want        string
		wantCreated []string
	}{
		{name: "new", text: "first", want: "first", wantCreated: []string{from.FallbackFile()}},
		{name: "after an interrupted run", text: "second", want: "second"},
		{name: "in use", text: "third", recorded: "copy", want: "second"},
	} {
		from.Text = step.text
		p := mustPlan(t, plan.Options{}, "virtual_alias_maps = "+table)
		p.Tables[0].Fallback = &plan.Fallback{Source: from}
		p.Record.Fallbacks[table] = step.recorded
		created, err := WriteFallbackFiles(p, dir)
		adopttest.Must(t, err)
		adopttest.WantLines(t, step.name, created, step.wantCreated...)
		if got, _ := os.ReadFile(from.FallbackFile()); string(got) != step.want {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
}
