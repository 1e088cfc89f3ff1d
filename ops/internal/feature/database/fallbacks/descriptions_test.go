package fallbacks_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"postraft/dict/fallback"
	"postraft/dict/source"
	"postraft/ops/internal/feature/database/fallbacks"
)

// writeTableFile writes Postfix's settings for an SQL table, and returns the source of its fallback copy.
func writeTableFile(t *testing.T, dir, table, password string) source.Source {
	t.Helper()
	path := filepath.Join(dir, table)
	settings := "password = " + password + "\nquery = SELECT 1 FROM " + table + " WHERE k = '%s'\n"
	if err := os.WriteFile(path, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	parsed, err := source.Parse("fallback:mysql:" + path)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

// newKeeperWithFiles returns a Keeper that has read the files of the tables aliases and boxes in dir. Both have the same password, which
// the server has refused for boxes.
func newKeeperWithFiles(t *testing.T, dir string) *fallbacks.Keeper {
	sources := map[string]source.Source{
		"aliases": writeTableFile(t, dir, "aliases", "old"),
		"boxes":   writeTableFile(t, dir, "boxes", "old"),
	}
	keeper := newKeeper(&fakeParts{
		fallbackSources: func() map[string]source.Source { return sources },
		migratedSources: func() map[string]source.Source { return nil },
		rejectedSource:  func(string) (source.Source, bool) { return source.Source{}, false },
		saveOriginals:   func(fallback.Originals) {},
		isEmptied:       func(string) bool { return false },
		isLoginRefused:  func(raftTable string) bool { return raftTable == "boxes" },
	})
	keeper.Refresh()
	return keeper
}

// TestRefresh_UnchangedSettings ensures that a file is parsed only once. Parsing gives a fallback.Copy a new cache, which makes it unequal
// to the previous one.
func TestRefresh_UnchangedSettings(t *testing.T) {
	keeper := newKeeperWithFiles(t, t.TempDir())
	first := keeper.Copies()

	// A refresh evicts what the previous one has not used, so a wrong eviction shows only in the second.
	keeper.Refresh()
	keeper.Refresh()
	if !maps.Equal(keeper.Copies(), first) {
		t.Error("unchanged settings were parsed again")
	}
}

// TestRefresh_EditedPassword ensures that a table shares the refused login of another only until its file gets a new password.
func TestRefresh_EditedPassword(t *testing.T) {
	dir := t.TempDir()
	keeper := newKeeperWithFiles(t, dir)
	if got := keeper.TablesWithSameLogin("aliases"); !slices.Equal(got, []string{"aliases", "boxes"}) {
		t.Errorf("before the edit, the login is that of %q, want both tables", got)
	}
	if !keeper.IsLoginRefused("aliases") {
		t.Error("the old password does not count as refused")
	}

	writeTableFile(t, dir, "aliases", "renewed")
	keeper.Refresh()
	if got := keeper.TablesWithSameLogin("aliases"); !slices.Equal(got, []string{"aliases"}) {
		t.Errorf("after the edit, the login is that of %q, want only aliases", got)
	}
	if keeper.IsLoginRefused("aliases") {
		t.Error("the new password counts as refused")
	}
}
