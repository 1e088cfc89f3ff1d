package filewatch

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/source/filestate"
	"postraft/ops/tables"
)

// TestWatcher_Deletions ensures that the table of a published file follows every deletion, unless it loses very many recipients or has a
// limit of its own.
func TestWatcher_Deletions(t *testing.T) {
	newSite := newSites(t)
	blockList := filestate.Poll{IsPublished: true}
	recipients := filestate.Poll{IsPublished: true, ListsRecipients: true}
	for name, test := range map[string]struct {
		poll          filestate.Poll
		maxRemoval    int
		before, after int // the number of entries
		wantHeldBack  bool
	}{
		"most-recipients":   {poll: recipients, before: 30, after: 1},
		"99-recipients":     {poll: recipients, before: 100, after: 1},
		"100-recipients":    {poll: recipients, before: 101, after: 1, wantHeldBack: true},
		"half-of-many":      {poll: recipients, before: 240, after: 120},
		"most-of-many":      {poll: recipients, before: 240, after: 119, wantHeldBack: true},
		"large-blocklist":   {poll: blockList, before: 240, after: 1},
		"all-of-few":        {poll: recipients, before: 19},
		"emptied":           {poll: recipients, before: 20, wantHeldBack: true},
		"cleared-blocklist": {poll: blockList, before: 30},
		"own-limit":         {poll: blockList, maxRemoval: 60, before: 30, after: 1, wantHeldBack: true},
		"not-published":     {before: 30, after: 1, wantHeldBack: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, "table")
			opstest.Alter(t, s.node, &fsm.Create{Table: s.Table, Type: dict.TypeHash, Settings: dict.Settings{MaxRemoval: test.maxRemoval}})
			s.prepare(test.poll)
			s.settle(bans(1, test.before))
			s.settle(bans(1, test.after))
			s.wait(pollsUntilTrusted)
			if s.has(fmt.Sprintf("192.0.2.%d=", test.after+1)) != test.wantHeldBack || (s.warning() != "") != test.wantHeldBack {
				t.Errorf("table: %s; warning: %s", s.content(), s.warning())
			}
		})
	}
}

// TestWatcher_LostRecipients ensures that a large loss waits silently for a slow script, then warns, and ends with a confirmation.
func TestWatcher_LostRecipients(t *testing.T) {
	s := newSites(t)(t, "table")
	s.prepare(filestate.Poll{IsPublished: true, ListsRecipients: true})
	s.settle(bans(1, 200))
	s.settle(bans(1, 1))
	if s.warning() != "" {
		t.Errorf("a script may still be writing, but there is a warning: %s", s.warning())
	}
	s.wait(3 * pollsUntilTrusted)
	if !s.has("192.0.2.200=") || !strings.Contains(s.warning(), "--force") {
		t.Fatalf("table: %s; warning: %s", s.content(), s.warning())
	}

	confirmation := &tables.ImportTable{Table: s.Table, Options: tables.ImportOptions{Force: true}, Entries: opstest.Pairs("192.0.2.1", "REJECT")}
	opstest.Execute(t, s.node, confirmation)
	s.wait(pollsPerTableCheck)
	if s.has("192.0.2.200=") || s.warning() != "" {
		t.Errorf("table: %s; warning: %s", s.content(), s.warning())
	}
}

// TestWatcher_LostRecipientsAfterRestart ensures that a file which was truncated while the agent was down needs a confirmation too, although
// the new Watcher does not know the keys of the previous version.
func TestWatcher_LostRecipientsAfterRestart(t *testing.T) {
	published := filestate.Poll{IsPublished: true, ListsRecipients: true}
	s := newSites(t)(t, "table")
	s.prepare(published)
	s.settle(bans(1, 200))

	s.Watcher = &Watcher{Table: s.Table, Path: s.Path, To: s.To, Logger: s.Logger, Warnings: s.Warnings, ImportedDigest: s.ImportedDigest}
	s.prepare(published)
	s.settle(bans(1, 1))
	s.wait(2 * pollsUntilTrusted)
	if !s.has("192.0.2.200=") || !strings.Contains(s.warning(), "--force") {
		t.Errorf("table: %s; warning: %s", s.content(), s.warning())
	}
}

// TestWatcher_ReportsPublishedFile ensures that the other nodes learn whether Postfix on this host reads the file.
func TestWatcher_ReportsPublishedFile(t *testing.T) {
	s := newSites(t)(t, "table")
	var last filestate.Report
	s.AfterPoll = func(report filestate.Report) { last = report }
	for _, isPublished := range []bool{false, true} {
		s.prepare(filestate.Poll{IsPublished: isPublished})
		s.pollAndReport(t.Context())
		if last.IsPublished != isPublished {
			t.Errorf("got %+v, want IsPublished to be %t", last, isPublished)
		}
	}
}

// TestWatcher_GrownTable ensures that a published file needs no confirmation to delete the many recipients that somebody else has imported.
func TestWatcher_GrownTable(t *testing.T) {
	s := newSites(t)(t, "table")
	s.prepare(filestate.Poll{IsPublished: true, ListsRecipients: true})
	s.settle(bans(1, 10))
	var others []string
	for i := range 2 * minConfirmedLoss {
		others = append(others, fmt.Sprintf("other%03d", i), "OK")
	}
	opstest.Execute(t, s.node, &tables.ImportTable{Table: s.Table, Options: tables.ImportOptions{Merge: true}, Entries: opstest.Pairs(others...)})

	s.settle(bans(1, 11))
	s.wait(pollsUntilTrusted)
	if !s.has("192.0.2.11=") || s.has("other000=") || s.warning() != "" {
		t.Errorf("table: %s; warning: %s", s.content(), s.warning())
	}
}

// TestWatcher_OwnedTable ensures that a file which owns its table undoes the changes of others, and that any other file keeps them.
func TestWatcher_OwnedTable(t *testing.T) {
	newSite := newSites(t)
	for name, isOwner := range map[string]bool{"owner": true, "shared": false} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, "table")
			s.BeforePoll = func(context.Context) filestate.Poll {
				poll := filestate.Poll{IsPublished: true}
				if table, exists := s.node.FSM().State().Table(s.Table); exists && isOwner {
					poll.OwnedVersion = table.Version
				}
				return poll
			}
			s.settle("a 1\n")
			s.pollAndReport(t.Context())
			opstest.Import(t, s.node, s.Table, opstest.Pairs("b", "2"))
			s.pollAndReport(t.Context())
			if s.has("a=1") != isOwner || s.has("b=2") == isOwner {
				t.Errorf("table: %s; warning: %s", s.content(), s.warning())
			}
		})
	}
}

// TestWatcher_FailureOfPublishedFile ensures that the warning tells what happens to the mail on this host, whose Postfix reads the file.
func TestWatcher_FailureOfPublishedFile(t *testing.T) {
	s := newSites(t)(t, "table")
	s.prepare(filestate.Poll{IsPublished: true, ListsRecipients: true})
	s.settle(bans(1, 30))
	wantWarning := func(impact api.Impact, advice string) {
		t.Helper()
		warnings := s.Warnings.List()
		if len(warnings) != 1 || warnings[0].Impact != impact || !strings.Contains(warnings[0].Advice, advice) {
			t.Errorf("got %#v, want the impact %q and the advice %q", warnings, impact, advice)
		}
	}

	s.settle("")
	wantWarning(api.ImpactRejected, "--force")

	s.report(t.Context(), s.unreadableError(fs.ErrPermission)) // No mode would keep root from reading the file.
	wantWarning(api.ImpactOutdated, "--keep --watch "+s.Table)

	if err := os.Remove(s.Path); err != nil {
		t.Fatal(err)
	}
	s.wait(1)
	wantWarning(api.ImpactDeferred, "create it again")

	s.prepare(filestate.Poll{})
	s.wait(1)
	wantWarning("", "remove the setting")
}
