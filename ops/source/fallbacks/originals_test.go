package fallbacks_test

import (
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/fallback"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/source"
	"postraft/ops/source/fallbacks"
	"postraft/proxy"
)

// queriesByFile implements source.Store. All its tables are on one server.
type queriesByFile map[string]string

func (q queriesByFile) SettingsOf(d source.Duplicate) ([]byte, error) {
	return []byte("hosts = db.test\ndbname = mail\ndump_query = SELECT k, v FROM t\nquery = " + q[filepath.Base(d.Original.Map)] + "\n"), nil
}

// A databaseState is what the agent knows about the database of some originals.
type databaseState struct {
	use             proxy.CopyUse
	isReaderFailing bool
	isEmptied       bool
	hasMirror       bool
}

// keeperOfOriginals returns a keeper for the raft tables "plain" and "random", whose originals have such queries. db applies to "plain".
func keeperOfOriginals(t *testing.T, db *atomic.Pointer[databaseState]) *fallbacks.Keeper {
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
	stateOf := func(table string) databaseState {
		if state := db.Load(); state != nil && table == "plain" {
			return *state
		}
		return databaseState{}
	}
	keeper := newKeeper(&fakeParts{
		fallbackSources: func() map[string]source.Source { return nil },
		migratedSources: func() map[string]source.Source { return sources },
		fsm:             func() *fsm.FSM { return fsm.New(fsm.Options{}) },
		saveOriginals:   func(fallback.Originals) {},
		hasMirror:       func(table string) bool { return stateOf(table).hasMirror },
		isEmptied:       func(table string) bool { return stateOf(table).isEmptied },
		isReaderFailing: func(table string) bool { return stateOf(table).isReaderFailing },
		useOf:           func(c fallback.Copy) proxy.CopyUse { return stateOf(c.RaftTable).use },
	})
	keeper.Refresh()
	return keeper
}

// TestKeeper_Originals ensures that the originals on one server share its circuit breaker, and that only a plain query shares answers.
func TestKeeper_Originals(t *testing.T) {
	originals := keeperOfOriginals(t, new(atomic.Pointer[databaseState])).Originals()
	plain, random := originals["plain"], originals["random"]
	if plain.Name != "mysql:/etc/postfix/plain" || plain.Server == "" || plain.Server != random.Server {
		t.Errorf("the originals are %+v", originals)
	}
	if !plain.IsShareable || random.IsShareable {
		t.Errorf("plain is shareable: %t, random is shareable: %t", plain.IsShareable, random.IsShareable)
	}
}

// TestKeeper_StaleForPostfix ensures that a table with an original is stale exactly when Postfix depends on its raft table.
func TestKeeper_StaleForPostfix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var db atomic.Pointer[databaseState]
		keeper := keeperOfOriginals(t, &db)
		keeper.SetUsage(fallbacks.Usage{IsKnown: true})
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { keeper.Run(ctx) })
		defer running.Wait()
		defer stop()

		lagging := []api.StaleTable{{Table: "plain"}}
		want := func(situation string, state databaseState, lagging []api.StaleTable, count int) {
			t.Helper()
			db.Store(&state)
			time.Sleep(2 * time.Second)
			if stale := keeper.StaleForPostfix(lagging); len(stale) != count {
				t.Errorf("%s: the stale tables are %+v", situation, stale)
			}
		}
		want("no quorum", databaseState{}, lagging, 0)
		want("emptied", databaseState{isEmptied: true}, lagging, 1)
		want("mirrored", databaseState{hasMirror: true}, lagging, 1)
		want("an answer before the reader fails", databaseState{isReaderFailing: true, use: proxy.CopyUse{LastServerAnswer: time.Now()}}, lagging, 1)
		want("an answer after that", databaseState{isReaderFailing: true, use: proxy.CopyUse{LastServerAnswer: time.Now()}}, lagging, 0)
		want("recovered", databaseState{}, nil, 0)
		time.Sleep(time.Millisecond)
		want("only Postfix fails", databaseState{use: proxy.CopyUse{FailingSince: time.Now(), LastUsed: time.Now()}}, nil, 1)
		keeper.SetUsage(fallbacks.Usage{IsKnown: true, Unapproved: []string{"plain"}})
		want("unapproved", databaseState{}, lagging, 1)
	})
}
