package importer

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/api"
)

// TestTableCache ensures that one snapshot serves all tables that have not changed, and none that has.
func TestTableCache(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	fill(t, agent, "a", "ann", "1")
	fill(t, agent, "b", "bob", "1")
	cache := &tableCache{agent: agent}
	_, err := cache.current(t.Context(), "a")
	adopttest.Must(t, err)
	first := cache.state

	adopttest.Must(t, agent.Put(t.Context(), "a", []byte("ann"), []byte("2"), false))
	_, err = cache.current(t.Context(), "b")
	adopttest.Must(t, err)
	_, err = cache.current(t.Context(), "missing")
	adopttest.WantEqual(t, "the error of a missing table", api.HasKind(err, api.NoTable), true)
	adopttest.WantEqual(t, "the snapshot is still the first", cache.state == first, true)

	changed, err := cache.current(t.Context(), "a")
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the changed table is current", hasEntry(changed.Permanent(), "ann", []byte("2")), true)
}
