package fallbacks_test

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"postraft/dict/fallback"
	"postraft/ops/source"
	"postraft/ops/source/fallbacks"
)

// writeTableFile writes Postfix's settings for an SQL table, and returns the source of its fallback copy.
func writeTableFile(t *testing.T, dir, table string) source.Source {
	t.Helper()
	path := filepath.Join(dir, table)
	settings := "query = SELECT 1 FROM " + table + " WHERE k = '%s'\n"
	if err := os.WriteFile(path, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	parsed, err := source.Parse("fallback:mysql:" + path)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

// newKeeperWithFiles returns a Keeper that has read the files of the tables aliases and boxes in dir.
func newKeeperWithFiles(t *testing.T, dir string) *fallbacks.Keeper {
	sources := map[string]source.Source{
		"aliases": writeTableFile(t, dir, "aliases"),
		"boxes":   writeTableFile(t, dir, "boxes"),
	}
	keeper := newKeeper(&fakeParts{
		fallbackSources: func() map[string]source.Source { return sources },
		migratedSources: func() map[string]source.Source { return nil },
		rejectedSource:  func(string) (source.Source, bool) { return source.Source{}, false },
		saveOriginals:   func(fallback.Originals) {},
		isEmptied:       func(string) bool { return false },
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
