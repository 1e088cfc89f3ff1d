package fallbacks_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"postraft/dict/fallback"
	"postraft/dict/source"
)

// TestKeeper_Refresh ensures that unchanged settings keep their description, and that an edit of a file changes which tables share a login.
func TestKeeper_Refresh(t *testing.T) {
	dir := t.TempDir()
	sources := map[string]source.Source{}
	write := func(name, password string) {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte("password = "+password+"\nquery = SELECT 1 FROM "+name+" WHERE k = '%s'\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		sources[name], _ = source.Parse("fallback:mysql:" + path) // The text is valid.
	}
	keeper := newKeeper(&fakeParts{
		fallbackSources: func() map[string]source.Source { return sources },
		migratedSources: func() map[string]source.Source { return nil },
		rejectedSource:  func(string) (source.Source, bool) { return source.Source{}, false },
		saveOriginals:   func(fallback.Originals) {},
		isEmptied:       func(string) bool { return false },
		isLoginRefused:  func(raftTable string) bool { return raftTable == "boxes" },
	})
	wantSameLogin := func(want ...string) {
		t.Helper()
		keeper.Refresh()
		got := keeper.TablesWithSameLogin("aliases")
		if isRefused := keeper.IsLoginRefused("aliases"); !slices.Equal(got, want) || isRefused != slices.Contains(want, "boxes") {
			t.Errorf("the tables are %q, want %q; the login is refused: %v", got, want, isRefused)
		}
	}

	write("aliases", "old")
	write("boxes", "old")
	wantSameLogin("aliases", "boxes")
	first := keeper.Copies()
	keeper.Refresh()
	keeper.Refresh()
	if !maps.Equal(keeper.Copies(), first) {
		t.Error("unchanged settings were parsed again")
	}
	write("aliases", "renewed")
	wantSameLogin("aliases")
}
