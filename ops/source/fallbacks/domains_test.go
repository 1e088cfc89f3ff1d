package fallbacks_test

import (
	"testing"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/ops/opstest"
	"postraft/ops/source"
	"postraft/ops/source/fallbacks"
	"postraft/proxy"
)

// TestKeeper_DeletedDomains ensures that only a table of domains defers a deleted domain. Deleting the transport of a domain must not.
func TestKeeper_DeletedDomains(t *testing.T) {
	node := opstest.NewNode(t, nil)
	sources := map[string]source.Source{}
	for _, name := range []string{"domains", "transport"} {
		from, err := source.Parse("mysql:/" + name + source.CopySuffix)
		if err != nil {
			t.Fatal(err)
		}
		from.Store = queriesByFile{name: "SELECT v FROM t WHERE k = '%s'"}
		sources[name] = from
		opstest.Import(t, node, name, opstest.Pairs("gone.test", "1", "kept.test", "1"))
	}
	keeper := newKeeper(&fakeParts{
		fallbackSources: func() map[string]source.Source { return nil },
		migratedSources: func() map[string]source.Source { return sources },
		fsm:             node.FSM,
		rule:            func(string) *stale.Rule { return nil },
		saveOriginals:   func(fallback.Originals) {},
		hasMirror:       func(string) bool { return false },
		isEmptied:       func(string) bool { return false },
		useOf:           func(fallback.Copy) proxy.CopyUse { return proxy.CopyUse{} },
	})
	keeper.Refresh()
	keeper.UpdateDeletedDomains()

	// The deletion arrives before main.cf has been read, as when a starting node catches up.
	for name := range sources {
		opstest.Import(t, node, name, opstest.Pairs("kept.test", "1"))
	}
	keeper.SetUsage(fallbacks.Usage{IsKnown: true, Instances: 1, DomainTables: []string{"raft:domains"}})
	if deleted := keeper.UpdateDeletedDomains(); len(deleted) != 1 || len(deleted["domains"]) != 1 {
		t.Errorf("the deletions are %v", deleted)
	}

	miss := stale.Miss{Table: "raft:domains", RaftTable: "domains", Key: []byte("gone.test")}
	for failing, want := range map[string]bool{"mysql:/domains": true, "mysql:/transport": false} {
		got := keeper.Predict(proxy.SimulatedLookup{Query: miss, FailedTables: []string{failing}})
		if isDeferred := got.Deferral != nil; isDeferred != want || got.IsDueToChange != want {
			t.Errorf("while %s fails: got %+v", failing, got)
		}
	}
}
