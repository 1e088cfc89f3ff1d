package filewatch

import (
	"os"
	"testing"

	"postraft/dict"
	"postraft/ops/source/filestate"
)

// TestWatcher_RenamedText ensures that a renamed text is imported at once only if it does nothing but add keys to an existing table.
func TestWatcher_RenamedText(t *testing.T) {
	newSite := newSites(t)
	for name, test := range map[string]struct {
		tableType     string
		before, after string
		wantAtOnce    bool
	}{
		"addition":     {before: bans(1, 3), after: bans(1, 4), wantAtOnce: true},
		"deletion":     {before: bans(1, 3), after: bans(2, 4)},
		"new-value":    {before: bans(1, 3), after: "192.0.2.1 OK\n" + bans(2, 4)},
		"partial-line": {before: bans(1, 3), after: bans(1, 3) + "192.0.2.4 REJ"},
		"new-table":    {after: bans(1, 4)},
		"new-rule":     {tableType: dict.TypeCIDR, before: bans(1, 3), after: bans(1, 4)},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, "table")
			s.Type = test.tableType
			if test.before != "" {
				s.settle(test.before)
			}
			replaceFile(t, s.Path, test.after)
			info, err := os.Stat(s.Path)
			if err != nil {
				t.Fatal(err)
			}

			s.handleReplacement(t.Context(), info)
			for polls := range pollsUntilStable + 1 {
				if s.has("192.0.2.4") != test.wantAtOnce {
					t.Fatalf("after %d polls, the table is: %s", polls, s.content())
				}
				s.wait(1)
			}
			if !s.has("192.0.2.4") {
				t.Errorf("the stable file was not imported: %s", s.warning())
			}
		})
	}
}

// TestWatcher_HeldDeletion ensures that a large deletion in a published text waits for a minute, with a stale table and without a warning.
func TestWatcher_HeldDeletion(t *testing.T) {
	s := newSites(t)(t, "table")
	var last filestate.Report
	s.AfterPoll = func(report filestate.Report) { last = report }
	s.prepare(filestate.Poll{IsPublished: true})
	s.settle(bans(1, 30))

	s.settle(bans(1, 5))
	for polls := pollsUntilStable + 1; polls < pollsUntilTrusted; polls++ {
		s.pollAndReport(t.Context())
		if !s.has("192.0.2.30") || last.State != filestate.Delayed || !last.IsHeld || s.warning() != "" {
			t.Fatalf("after %d polls: %+v; table: %s; warning: %s", polls, last, s.content(), s.warning())
		}
	}
	s.pollAndReport(t.Context())
	if s.has("192.0.2.30") || last.State != filestate.Imported || last.IsHeld {
		t.Errorf("after a minute: %+v; table: %s", last, s.content())
	}
}

// TestWatcher_HeldDeletionInGrowingFile ensures that a cleared ban list is published, although new bans never leave it unchanged for a minute.
func TestWatcher_HeldDeletionInGrowingFile(t *testing.T) {
	s := newSites(t)(t, "table")
	s.prepare(filestate.Poll{IsPublished: true})
	s.settle(bans(1, 30))
	s.settle(bans(100, 100))
	for ban := 101; ban <= 104; ban++ {
		s.write(os.O_APPEND, bans(ban, ban))
		s.wait(20)
	}
	if s.has("192.0.2.30") || !s.has("192.0.2.104") || s.warning() != "" {
		t.Errorf("table: %s; warning: %s", s.content(), s.warning())
	}
}
