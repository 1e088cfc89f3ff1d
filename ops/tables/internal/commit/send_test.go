package commit

import (
	"errors"
	"slices"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

// newLog returns the log of a cluster whose nodes support a level of commands. It has the empty table t.
func newLog(t *testing.T, level int) Log {
	log := Log{Node: clustertest.New(t, 2, func(config *cluster.Config) { config.CommandLevel = level }).Leader().Node}
	if _, err := log.ApplyIf(t.Context(), fsm.WayCommand, nil, &fsm.Create{Table: "t", Type: dict.TypeHash}); err != nil {
		t.Fatal(err)
	}
	return log
}

// put returns the change that gives a key of t an item.
func put(log Log, key string, item dict.Item) *Change {
	c := &Change{Log: log, State: log.Node.FSM().State(), Way: fsm.WayCommand, Dependencies: Dependencies{}}
	write := fsm.NewChange([]byte(key), c.table("t").Item([]byte(key)), item)
	c.Tables = []*Table{{Name: "t", Before: c.table("t"), Writes: slices.Values([]fsm.Change{write})}}
	return c
}

func mustSend(t *testing.T, c *Change) {
	t.Helper()
	if _, err := c.Send(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestSend_OlderNodes ensures that a change above the command level of the nodes asks for an upgrade, and leaves no stage behind.
func TestSend_OlderNodes(t *testing.T) {
	const notesLevel = 6
	for _, level := range []int{notesLevel - 1, notesLevel} {
		testkit.Simulate(t, func(t *testing.T) {
			log := newLog(t, level)
			_, err := put(log, "a", dict.PlainItem([]byte("1")).WithNote("note")).Send(t.Context())
			if _, needsUpgrade := errors.AsType[*UpgradeError](err); needsUpgrade != (level < notesLevel) || len(log.Node.FSM().Stages()) > 0 {
				t.Errorf("level %d: a note gives %v", level, err)
			}
		})
	}
}

// TestSend_Dependencies ensures that a concurrent write is a conflict exactly if the change depends on it.
func TestSend_Dependencies(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		log := newLog(t, fsm.Level)
		value := dict.PlainItem([]byte("1"))
		ban := dict.Item{}.PutTemporary([]byte("no"), time.Now().Add(time.Hour).Truncate(time.Second))
		mustSend(t, put(log, "banned", ban))
		for key, test := range map[string]struct {
			dependency Dependency
			concurrent dict.Item
			want       error
		}{
			"nothing":   {concurrent: value},
			"key":       {dependency: Dependency{Keys: [][]byte{[]byte("key")}}, concurrent: ban, want: fsm.ErrConflict},
			"permanent": {dependency: Dependency{Permanent: true}, concurrent: value, want: fsm.ErrConflict},
			"temporary": {dependency: Dependency{Permanent: true}, concurrent: ban},
			"whole":     {dependency: Dependency{WholeTable: true}, concurrent: ban, want: fsm.ErrConflict},
		} {
			change := put(log, "beside-"+key, value)
			change.Dependencies["t"] = &test.dependency
			mustSend(t, put(log, key, test.concurrent))
			if _, err := change.Send(t.Context()); !errors.Is(err, test.want) {
				t.Errorf("%s: got %v, want %v", key, err, test.want)
			}
		}
	})
}

// TestSend_ConcurrentNote ensures that a change does not write back an outdated note, also in a table without temporary values.
func TestSend_ConcurrentNote(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		log := newLog(t, fsm.Level)
		item := dict.PlainItem([]byte("1")).WithNote("old")
		mustSend(t, put(log, "a", item))

		outdated := put(log, "a", item.PutTemporary([]byte("2"), time.Now().Add(time.Hour).Truncate(time.Second)))
		mustSend(t, put(log, "a", item.WithNote("new")))
		if _, err := outdated.Send(t.Context()); !errors.Is(err, fsm.ErrConflict) {
			t.Errorf("got %v, want a conflict", err)
		}
	})
}
