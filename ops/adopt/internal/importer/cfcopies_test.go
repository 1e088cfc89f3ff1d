package importer

// A .cf copy is the agent's copy of the settings of an SQL or LDAP table, such as virtual.cf.postraft for virtual.cf. It contains a password,
// so only its owner and the agent's group may read it. The agent's group is the group of its run directory.
//
// A fallback table is a raft table that answers while the server is down. The agent fills it with the settings in a .cf copy.

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/source"
)

// TestWriteCFCopies_Private ensures that a .cf copy gets the mode 640 and the agent's group, whatever file was in its place before.
func TestWriteCFCopies_Private(t *testing.T) {
	const text = "password = secret\n"
	for name, createPrevious := range map[string]func(path string) error{
		"nothing":       func(string) error { return nil },
		"a public file": func(path string) error { return os.WriteFile(path, nil, 0o666) },
		"a link to a public file": func(path string) error {
			return errors.Join(os.WriteFile(path+".public", nil, 0o666), os.Symlink(path+".public", path))
		},
	} {
		t.Run(name, func(t *testing.T) {
			runDir, agentGroup := newRunDir(t)
			path := filepath.Join(t.TempDir(), "virtual.cf.postraft")
			adopttest.Must(t, createPrevious(path))
			p := mustPlan(t, plan.Options{}, "virtual_alias_maps = mysql:/virtual.cf")
			p.Tables[0].Source = &load.Source{Kind: load.SourceServer, File: path, CFCopyText: text}

			adopttest.Must(t, WriteCFCopies(p, runDir))

			info, err := os.Lstat(path)
			adopttest.Must(t, err)
			adopttest.WantEqual(t, "the mode", info.Mode(), 0o640)
			adopttest.WantEqual(t, "the group", int(info.Sys().(*syscall.Stat_t).Gid), agentGroup)
			adopttest.WantEqual(t, "the size", info.Size(), int64(len(text)))
		})
	}
}

// newRunDir returns a run directory and its group. Root chooses a group other than its own, which a new file would have anyway.
func newRunDir(t *testing.T) (dir string, group int) {
	const (
		otherGroup = 4711
		keepOwner  = -1
	)
	dir = t.TempDir()
	group = os.Getegid()
	if os.Geteuid() == 0 {
		group = otherGroup
	}
	adopttest.Must(t, os.Chown(dir, keepOwner, group))
	return dir, group
}

// TestUpdateCFCopies_Private ensures that an update makes a .cf copy private, even if its previous version was public.
func TestUpdateCFCopies_Private(t *testing.T) {
	const text = "password = new\n"
	path := filepath.Join(t.TempDir(), "virtual.cf.postraft")
	adopttest.Must(t, os.WriteFile(path, nil, 0o644))
	update := cfCopyUpdate{updated: source.Source{Text: text}}
	update.cfCopy.Path = path
	edits := OriginalEdits{runDir: t.TempDir(), cfCopyUpdates: []cfCopyUpdate{update}}
	ignoreProgress := func(string) {}

	adopttest.Must(t, edits.updateCFCopies(t.Context(), ignoreProgress))

	info, err := os.Stat(path)
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the mode", info.Mode(), 0o640)
	adopttest.WantEqual(t, "the size", info.Size(), int64(len(text)))
}

// TestWriteFallbackCFCopies ensures that the planned settings, which are untested, never overwrite the .cf copy of a fallback table that is
// in use. It also ensures that only a new file is reported as created, because a rollback deletes the created files.
func TestWriteFallbackCFCopies(t *testing.T) {
	dir := t.TempDir()
	sqlTable := "mysql:" + filepath.Join(dir, "q.cf")
	fallbackSource, err := source.Parse("fallback:" + sqlTable)
	adopttest.Must(t, err)
	cfCopyPath := fallbackSource.FallbackFile()

	// Each run finds the file that the previous run has left.
	for _, run := range []struct {
		name          string
		plannedText   string
		fallbackInUse string // the fallback table that a completed migration has set up
		wantText      string
		wantCreated   []string
	}{
		{name: "the first run", plannedText: "first", wantText: "first", wantCreated: []string{cfCopyPath}},
		{name: "after an interrupted run", plannedText: "second", wantText: "second"},
		{name: "after a completed run", plannedText: "third", fallbackInUse: "fallback.q", wantText: "second"},
	} {
		fallbackSource.Text = run.plannedText
		p := mustPlan(t, plan.Options{}, "virtual_alias_maps = "+sqlTable)
		p.Tables[0].Fallback = &plan.Fallback{Source: fallbackSource}
		p.Record.Fallbacks[sqlTable] = run.fallbackInUse

		created, err := WriteFallbackCFCopies(p, dir)

		adopttest.Must(t, err)
		adopttest.WantLines(t, run.name, created, run.wantCreated...)
		text, err := os.ReadFile(cfCopyPath)
		adopttest.Must(t, err)
		adopttest.WantEqual(t, run.name, string(text), run.wantText)
	}
}
