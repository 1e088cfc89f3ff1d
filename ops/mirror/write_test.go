package mirror

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/opstest/hosttest"
)

// TestMirror_WritesAliases ensures that an alias file keeps its format, without which the next newaliases(1) would lose all entries.
func TestMirror_WritesAliases(t *testing.T) {
	for _, test := range []struct {
		tableType string
		existing  string // empty if there is no file
		isAliases bool
		want      bool
	}{
		{tableType: "hash"},
		{tableType: "hash", isAliases: true, want: true},
		{tableType: "hash", existing: "root: ann\n", want: true},
		{tableType: "hash", existing: "root ann\n"},
		{tableType: "texthash", existing: "root: ann\n"},
	} {
		var m Mirror
		m.Target = dict.Name{Type: test.tableType, Map: filepath.Join(t.TempDir(), "t")}
		m.Aliases = test.isAliases
		if test.existing != "" {
			hosttest.WriteOldFile(t, m.Target.Map, test.existing, 0o644)
		}
		if got := m.writesAliases(); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

// TestSnapshot_IsCurrent ensures that a mirror is written again after any change of its table or its file.
func TestSnapshot_IsCurrent(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t")
	hosttest.WriteOldFile(t, path, "a 1\n", 0o644)
	hosttest.WriteOldFile(t, path+".edited", "a 22\n", 0o644)
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	written := snapshot{digest: "1", files: map[string]fs.FileInfo{"": info}}
	refolded := fsm.TableInfo{Digest: "1"}
	refolded.Settings.NoUTF8 = true
	for name, test := range map[string]struct {
		path  string
		table fsm.TableInfo
		want  bool
	}{
		"unchanged":     {path: path, table: fsm.TableInfo{Digest: "1"}, want: true},
		"other entries": {path: path, table: fsm.TableInfo{Digest: "2"}},
		"other folding": {path: path, table: refolded},
		"edited file":   {path: path + ".edited", table: fsm.TableInfo{Digest: "1"}},
		"missing file":  {path: path + ".missing", table: fsm.TableInfo{Digest: "1"}},
	} {
		if got := written.isCurrent(dict.Name{Type: "texthash", Map: test.path}, test.table); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
