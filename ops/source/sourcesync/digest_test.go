package sourcesync

import (
	"testing"

	"postraft/ops/source"
)

// A settingsStore implements source.Store with the same text for all tables.
type settingsStore struct {
	text string
}

func (s *settingsStore) SettingsOf(source.Duplicate) ([]byte, error) {
	return []byte(s.text), nil
}

// TestParseDefinition ensures that a digest is reused for as long as the settings and the key are unchanged, and no longer.
func TestParseDefinition(t *testing.T) {
	from, err := source.Parse("fallback:mysql:/boxes.cf")
	if err != nil {
		t.Fatal(err)
	}
	store := &settingsStore{text: "query = SELECT 1 FROM box WHERE address = '%s'"}
	from.Store = store
	src := &trackedSource{table: Table{Table: "boxes", Source: from}}
	previous := parsedDefinition{key: "first", settings: store.text, digest: "cached"}
	isReused := func(key string) bool {
		parsed, err := src.parseDefinition(key, previous)
		if err != nil {
			t.Fatal(err)
		}
		return parsed.digest == previous.digest
	}

	if !isReused("first") {
		t.Error("unchanged settings were parsed again")
	}
	if isReused("second") {
		t.Error("the digest was reused for another key")
	}
	store.text += " AND active"
	if isReused("first") {
		t.Error("the digest was reused for another query")
	}
}
