package fallbacks_test

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"postraft/dict/source"
	"postraft/ops/api"
	"postraft/ops/internal/feature/database/fallbacks"
)

// queriesByFile implements source.Store. All its tables are on one server.
type queriesByFile map[string]string

func (q queriesByFile) SettingsOf(d source.Duplicate) ([]byte, error) {
	return []byte("hosts = db.test\ndbname = mail\ndump_query = SELECT k, v FROM t\nquery = " + q[filepath.Base(d.Original.Map)] + "\n"), nil
}

// keeperOfOriginals returns a keeper for the raft tables "plain" and "random", whose originals have such queries.
func keeperOfOriginals(t *testing.T, unconfirmed map[string]time.Time) *fallbacks.Keeper {
	store := queriesByFile{"plain": "SELECT v FROM t WHERE k = '%s'", "random": "SELECT v FROM t WHERE k = '%s' ORDER BY RAND()"}
	sources := map[string]source.Source{}
	for table := range store {
		from, err := source.Parse("mysql:/etc/postfix/" + table + source.CopySuffix)
		if err != nil {
			t.Fatal(err)
		}
		from.Store = store
		sources[table] = from
	}
	keeper := fallbacks.New(fallbacks.Config{
		Sources:           func() map[string]source.Source { return nil },
		ConfirmedSources:  func() map[string]source.Source { return sources },
		UnconfirmedTables: func() map[string]time.Time { return unconfirmed },
	})
	keeper.Refresh()
	return keeper
}

// TestKeeper_Originals ensures that the originals on one server share its circuit breaker, and that only a plain query shares answers.
func TestKeeper_Originals(t *testing.T) {
	originals := keeperOfOriginals(t, nil).Originals()
	plain, random := originals["plain"], originals["random"]
	if plain.Name != "mysql:/etc/postfix/plain" || plain.Server == "" || plain.Server != random.Server {
		t.Errorf("the originals are %+v", originals)
	}
	if !plain.IsShareable || random.IsShareable {
		t.Errorf("plain is shareable: %t, random is shareable: %t", plain.IsShareable, random.IsShareable)
	}
}

// TestKeeper_WithUnconfirmed ensures that an unconfirmed miss makes its table stale, with a warning only once the failure has lasted.
func TestKeeper_WithUnconfirmed(t *testing.T) {
	keeper := keeperOfOriginals(t, map[string]time.Time{"plain": time.Now().Add(-time.Minute), "random": {}})
	stale := keeper.WithUnconfirmed([]api.StaleTable{{Table: "watched"}})
	var names []string
	for _, state := range stale {
		names = append(names, state.Table)
	}
	if !slices.Equal(names, []string{"plain", "random", "watched"}) || stale[0].Transient || !stale[1].Transient {
		t.Errorf("the stale tables are %+v", stale)
	}

	stale = keeper.WithUnconfirmed([]api.StaleTable{{Table: "plain", Reason: "its source fails"}})
	if len(stale) != 2 || stale[0].Reason != "its source fails" {
		t.Errorf("beside a failed sync, the stale tables are %+v", stale)
	}
}
