package fallbacks_test

import (
	"testing"

	"postraft/dict/fallback"
	"postraft/dict/source"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/internal/feature/database/fallbacks"
)

// sourceOnHost returns the source of a fallback copy for an SQL table whose server is host.
func sourceOnHost(t *testing.T, table, host string) source.Source {
	t.Helper()
	from, err := source.Parse("fallback:" + table)
	if err != nil {
		t.Fatal(err)
	}
	from.Text = "hosts = " + host + "\nquery = SELECT 1 FROM box WHERE address = '%s'"
	return from
}

// TestKeeper_PausesWholeServer ensures that the pause after a failed lookup begins and ends for all tables of one server, and that other
// servers play no part in it.
func TestKeeper_PausesWholeServer(t *testing.T) {
	const boxes, aliases, elsewhere = "mysql:/boxes.cf", "mysql:/aliases.cf", "mysql:/elsewhere.cf"
	testkit.InBubble(t, func(t *testing.T) {
		sources := map[string]source.Source{
			"boxes":     sourceOnHost(t, boxes, "db1.test"),
			"aliases":   sourceOnHost(t, aliases, "db1.test"),
			"elsewhere": sourceOnHost(t, elsewhere, "db2.test"),
		}
		// The table boxes has a long interval, so its reader never notices the outage.
		isReaderFailing := map[string]bool{"aliases": true, "elsewhere": true}
		keeper := fallbacks.New(fallbacks.Config{
			Sources:         func() map[string]source.Source { return sources },
			MigratedSources: func() map[string]source.Source { return nil },
			FSM:             func() *fsm.FSM { return fsm.New(fsm.Options{}) },
			SaveOriginals:   func(fallback.Originals) {},
			IsEmptied:       func(string) bool { return false },
			RejectedSource:  func(string) (source.Source, bool) { return source.Source{}, false },
			IsReaderFailing: func(raftTable string) bool { return isReaderFailing[raftTable] },
			IsLoginRefused:  func(string) bool { return false },
		})
		keeper.Refresh()

		keeper.NoteFailure(boxes)
		if !keeper.MustAvoid(aliases) {
			t.Error("another table of the same server is not paused")
		}
		if keeper.MustAvoid(elsewhere) {
			t.Error("a table of another server is paused")
		}
		isReaderFailing["elsewhere"] = false
		if !keeper.MustAvoid(boxes) {
			t.Error("the recovery of another server has ended the pause")
		}
		isReaderFailing["aliases"] = false
		if keeper.MustAvoid(boxes) {
			t.Error("the pause continues although a reader has logged in to the server")
		}
	})
}
