package adopted

import (
	"strings"
	"testing"

	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/api"
)

// A recordingGuard is an EditGuard that keeps the last edits.
type recordingGuard struct {
	edits []stale.Edit
}

func (g *recordingGuard) SetEdits(edits []stale.Edit) {
	g.edits = edits
}

func (g *recordingGuard) ImpactOf(stale.Edit) api.Impact {
	return api.ImpactNewDeferred
}

// wantDeferred ensures which of the keys "added" and "other" the edits add.
func (g *recordingGuard) wantDeferred(t *testing.T, when, want string) {
	t.Helper()
	var keys []string
	for _, edit := range g.edits {
		for _, key := range []string{"added", "other"} {
			if _, found := edit.Lookup([]byte(key)); found {
				keys = append(keys, key)
			}
		}
	}
	if got := strings.Join(keys, " "); got != want {
		t.Errorf("%s: %q are deferred, want %q", when, got, want)
	}
}

// TestMonitor_Edits ensures that an added key is deferred from the edit until its end, without a gap at a restart.
func TestMonitor_Edits(t *testing.T) {
	r := newMonitoredRelay(t, newBoard(t))
	guard := &recordingGuard{}
	config := r.config
	config.EditGuard = guard
	r.Monitor = Open(config)
	guard.wantDeferred(t, "after a start without edits", "")
	r.check()

	r.write("virtual", originalEntries+"added 2\n")
	r.CheckOriginals(t.Context())
	guard.wantDeferred(t, "after the edit", "added")
	r.check()
	if warning := r.Warnings()[0]; !strings.Contains(warning.Mail, "defers") || warning.Edit.Changes != "1 added, 0 changed, 0 deleted" {
		t.Errorf("the warning is %#v", warning)
	}

	table := config.Table
	isCatchingUp := true
	config.Table = func(name string) *fsm.Table {
		if isCatchingUp {
			return nil
		}
		return table(name)
	}
	r.Monitor = Open(config)
	guard.wantDeferred(t, "after a restart", "added other")
	r.check()
	r.CheckOriginals(t.Context())
	guard.wantDeferred(t, "while the node catches up", "added other")
	isCatchingUp = false
	r.CheckOriginals(t.Context())
	guard.wantDeferred(t, "after it has caught up", "added")

	r.write("virtual", originalEntries)
	r.CheckOriginals(t.Context())
	guard.wantDeferred(t, "after the edit was reverted", "")
	r.check()
}

// TestMonitor_EditOfWatchedTable ensures that nobody is advised to merge an edit which the file of another relay would revert.
func TestMonitor_EditOfWatchedTable(t *testing.T) {
	r := newMonitoredRelay(t, newBoard(t))
	config := r.config
	config.WatchedElsewhere = func(table string) string { return "/srv/" + table + " on n2" }
	r.Monitor = Open(config)
	r.check()

	r.write("virtual", originalEntries+"added 2\n")
	r.CheckOriginals(t.Context())
	r.check()
	warning := r.Warnings()[0]
	const want = "into the watched file /srv/virtual on n2"
	if !strings.Contains(warning.Advice, want) || !strings.Contains(warning.Edit.FirstStep, want) || warning.Edit.NeedsCommand {
		t.Errorf("the warning is %#v", warning)
	}
}
