package filewatch

import (
	"context"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/internal/filestate"
	"postraft/ops/internal/opstest"
)

// TestWatcher_Deletions ensures that the table of a published file follows every deletion, unless it is emptied or has a limit of its own.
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
			if s.has("192.0.2.2=") != test.wantHeldBack || (s.warning() != "") != test.wantHeldBack {
				t.Errorf("table: %s; warning: %s", s.content(), s.warning())
			}
		})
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

// TestWatcher_UnreadablePublishedFile ensures that the advice is the command that restores the right to read.
func TestWatcher_UnreadablePublishedFile(t *testing.T) {
	s := newSites(t)(t, "missing")
	s.prepare(filestate.Poll{IsPublished: true})
	s.wait(1)
	if !strings.Contains(s.warning(), "--watch "+s.Table) {
		t.Errorf("the warning is %q", s.warning())
	}
}
