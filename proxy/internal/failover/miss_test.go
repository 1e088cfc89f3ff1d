package failover

import (
	"testing"

	"postraft/dict/fallback"
	"postraft/dict/stale"
)

// A mirroredCatalog is a fakeCatalog whose migrated table has a mirror.
type mirroredCatalog struct {
	*fakeCatalog
}

func (c mirroredCatalog) Originals() fallback.Originals {
	originals := c.fakeCatalog.Originals()
	migrated := originals["migrated"]
	migrated.HasMirror = true
	originals["migrated"] = migrated
	return originals
}

// isAnsweredByServer makes a miss in the migrated table, and returns what the rule for stale tables is then told about that table.
func (r *testRelay) isAnsweredByServer() bool {
	r.t.Helper()
	var isAnswered, isChecked bool
	r.site.ExtraMissCheck = func(_ string, miss stale.Miss) error {
		isAnswered = miss.IsAnsweredByServer("migrated")
		isChecked = true
		return nil
	}
	r.lookUp("migrated", "new@a.test")
	if !isChecked {
		r.t.Fatal("the miss was not checked")
	}
	return isAnswered
}

// TestMiss_AnsweredByServer ensures that a working server vouches for a stale raft table, unless that table has a mirror. Postfix reads
// a mirror without asking the server, so a mirror that lags would bounce the mail of a new recipient.
func TestMiss_AnsweredByServer(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		if !r.isAnsweredByServer() {
			t.Error("a table without a mirror does not count as answered by its working server")
		}
	})
	withRelay(t, func(r *testRelay) {
		r.site.Catalog = mirroredCatalog{r.catalog}
		if r.isAnsweredByServer() {
			t.Error("a table with a mirror counts as answered by its server")
		}
	})
}
