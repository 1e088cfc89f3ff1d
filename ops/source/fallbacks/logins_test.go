package fallbacks_test

import (
	"testing"
	"testing/synctest"

	"postraft/dict/fallback"
	"postraft/fsm"
	"postraft/ops/source"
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

// partsWithCopies returns the parts of an agent that has some fallback copies, by raft table, and whose readers work.
func partsWithCopies(sources map[string]source.Source) *fakeParts {
	return &fakeParts{
		fallbackSources: func() map[string]source.Source { return sources },
		migratedSources: func() map[string]source.Source { return nil },
		fsm:             func() *fsm.FSM { return fsm.New(fsm.Options{}) },
		saveOriginals:   func(fallback.Originals) {},
		isEmptied:       func(string) bool { return false },
		rejectedSource:  func(string) (source.Source, bool) { return source.Source{}, false },
		isReaderFailing: func(string) bool { return false },
		isLoginRefused:  func(string) bool { return false },
	}
}

// TestKeeper_PausesWholeServer ensures that the pause after a failed lookup begins and ends for all tables of one server, and that other
// servers play no part in it.
//
// A reader is the task that fills a copy from its server. When one that has failed works again, the server has accepted its login, which
// ends the pause.
func TestKeeper_PausesWholeServer(t *testing.T) {
	const boxes, aliases, elsewhere = "mysql:/boxes.cf", "mysql:/aliases.cf", "mysql:/elsewhere.cf"
	synctest.Test(t, func(t *testing.T) {
		sources := map[string]source.Source{
			"copy-of-boxes":     sourceOnHost(t, boxes, "db1.test"),
			"copy-of-aliases":   sourceOnHost(t, aliases, "db1.test"),
			"copy-of-elsewhere": sourceOnHost(t, elsewhere, "db2.test"),
		}
		// Both servers are down. The reader of boxes has no sync during the outage, so it neither fails nor recovers.
		isReaderFailing := map[string]bool{"copy-of-aliases": true, "copy-of-elsewhere": true}
		parts := partsWithCopies(sources)
		parts.isReaderFailing = func(raftTable string) bool { return isReaderFailing[raftTable] }
		keeper := newKeeper(parts)
		keeper.Refresh()

		keeper.NoteFailure(boxes)
		if !keeper.MustAvoid(aliases) {
			t.Error("another table of the same server is not paused")
		}
		if keeper.MustAvoid(elsewhere) {
			t.Error("a table of another server is paused")
		}
		isReaderFailing["copy-of-elsewhere"] = false
		if !keeper.MustAvoid(boxes) {
			t.Error("the recovery of another server has ended the pause")
		}
		isReaderFailing["copy-of-aliases"] = false
		if keeper.MustAvoid(boxes) {
			t.Error("the pause continues although a reader has logged in to the server")
		}
	})
}
