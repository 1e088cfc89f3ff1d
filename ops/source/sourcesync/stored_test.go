package sourcesync

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"postraft/cluster/board"
)

// TestStoredSources ensures that the sources of all nodes are found, including vanished ones, but not those that were forgotten.
func TestStoredSources(t *testing.T) {
	dir := t.TempDir()
	save := func(text string) {
		if err := os.WriteFile(filepath.Join(dir, board.FileName), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save(`[
		{"subject": "other", "content": 1},
		{"subject": "sources", "content": {
			"sources": {"users": {"source": "mysql:/new.cf"}},
			"registrations": {"forgotten": {"generation": 2}, "unwatched": {"generation": 1, "file": "/old"}}}},
		{"subject": "sources", "content": {
			"files": {"lists": {"path": "/lists"}},
			"registrations": {
				"users":     {"generation": 1, "source": "mysql:/old.cf"},
				"vanished":  {"generation": 1, "source": "ldap:/a.cf"},
				"forgotten": {"generation": 1, "source": "ldap:/b.cf"}}}}]`)
	want := map[string]string{"users": "mysql:/new.cf", "lists": "watch_file:/lists", "unwatched": "watch_file:/old", "vanished": "ldap:/a.cf"}
	if got, err := StoredSources(dir); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}

	for _, text := range []string{"", "[{", "[]"} {
		save(text)
		if got, err := StoredSources(dir); err == nil {
			t.Errorf("%q yields %v, as if the sources were known", text, got)
		}
	}
}
