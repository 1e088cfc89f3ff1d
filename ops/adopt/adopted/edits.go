package adopted

// A colleague who adds jobs@example.com to /etc/postfix/virtual and runs postmap expects mail for it at once. Postfix no longer reads that
// file, so the relay must defer this mail until somebody merges the edit. This file keeps the EditGuard, which does that, up to date:
//
//  1. CheckOriginals polls the original files with stat(2).
//  2. If one has changed, package adoptedfile compares the files with their tables.
//  3. The EditGuard gets the additions of all files, in the form that editlookup.go gives them.
//
// The periodic Check also runs steps 2 and 3. After a merge, a file has no additions, and so its edit disappears in step 3.

import (
	"context"
	"maps"

	"postraft/dict/stale"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/api"
	"postraft/proxy/postcmd"
)

// An EditGuard defers the recipients that unmerged edits add. *staleness.Guard implements it.
type EditGuard interface {
	// SetEdits replaces the edits of this host.
	SetEdits(edits []stale.Edit)

	// ImpactOf returns what becomes of the mail for the recipients that an edit adds.
	ImpactOf(edit stale.Edit) api.Impact
}

// CheckOriginals passes new edits to the EditGuard without waiting for the next Check. Unless an original file has changed, it costs one
// stat(2) for each, so it can run many times a second.
func (m *Monitor) CheckOriginals(ctx context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	hasCheckRun := m.published.Load() != nil
	if !hasCheckRun {
		return // The first Check finds out which files to track.
	}
	stats := m.statOriginalsLocked(m.checkedStats)
	if maps.Equal(stats, m.checkedStats) {
		return
	}
	m.checkedStats = stats
	m.checkOriginalsLocked(ctx, m.config.Settings()) // If the state cannot be stored, the next Check tries again, and logs that.
}

// statOriginalsLocked returns the stats of the original files, by table.
func (m *Monitor) statOriginalsLocked(previous map[string]adoptedfile.Stats) map[string]adoptedfile.Stats {
	byTable := map[string]adoptedfile.Stats{}
	for table, f := range m.originals.Files {
		if m.config.Table(table) == nil {
			continue // The file counts as changed once the node has caught up.
		}
		stats, err := f.CurrentStats()
		if err != nil {
			// Many editors remove a file for a moment while they save it. A check at that moment would take it for a replaced file,
			// whose deletions are not merged. So a missing file counts as unchanged here, and is left to Check.
			stats = previous[table]
		}
		byTable[table] = stats
	}
	return byTable
}

// checkOriginalsLocked compares the original files with their tables, and passes the additions to the EditGuard.
func (m *Monitor) checkOriginalsLocked(ctx context.Context, settings Settings) error {
	m.originals.Read = func(file api.AdoptedFile) (*packed.Table, error) {
		return adoptedfile.ReadOriginal(ctx, postcmd.Commands(settings.ConfigDir), file)
	}
	err := m.originals.Check(settings.Manages)
	m.updateEditGuardLocked()
	return err
}

// updateEditGuardLocked passes the additions of all files to the EditGuard.
func (m *Monitor) updateEditGuardLocked() {
	if m.config.EditGuard == nil {
		return
	}
	settings := m.config.Settings()
	var edits []stale.Edit
	for _, f := range m.originals.Sorted() {
		// Postfix reads a retired file itself, and the agent keeps a managed one in sync with its table.
		if f.IsRetired || settings.Manages(f.AdoptedFile) {
			continue
		}
		additions := f.Additions()
		switch {
		case additions != nil:
			edits = append(edits, m.newEdit(f, additions))
		case !f.IsChecked() && f.MayHaveAdditions():
			// After a start, the node answers Postfix before the files have been compared with their tables. Any address may be new.
			findEveryKey := func([]byte) (value []byte, found bool) { return nil, true }
			edits = append(edits, stale.Edit{Table: f.Table, Path: f.Path, Lookup: findEveryKey})
		}
	}
	m.config.EditGuard.SetEdits(edits)
}
