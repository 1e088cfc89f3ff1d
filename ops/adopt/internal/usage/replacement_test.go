package usage

import (
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/internal/adopttest"
)

// TestWithAvailableType ensures that a lost type of database is replaced by the site's default, or else by one that Postfix has.
func TestWithAvailableType(t *testing.T) {
	for preferred, want := range map[string]string{"cdb": "cdb", "hash": "lmdb"} {
		settings := adopttest.Settings(t, "default_database_type = "+preferred)
		settings.Types = []string{"cdb", "cidr", "lmdb"}
		if got := WithAvailableType(settings, dict.Name{Type: "btree", Map: "/t"}); got.Type != want {
			t.Errorf("with the default %s: %s", preferred, got)
		}
	}
}
