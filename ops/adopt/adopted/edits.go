package adopted

// A colleague who adds jobs@example.com to /etc/postfix/virtual and runs postmap expects mail for it at once. Postfix no longer reads that
// file, so the relay must defer this mail until somebody merges the edit. This file keeps the EditGuard, which does that, up to date:
//
//  1. CheckOriginals polls the original files with stat(2).
//  2. If one has changed, package adoptedfile compares the files with their tables.
//  3. The EditGuard gets the additions of all files, in the form that newEdit gives them.
//
// The periodic Check also runs steps 2 and 3. After a merge, a file has no additions, and so its edit disappears in step 3.

import (
	"bytes"
	"context"
	"maps"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/stale"
	"postraft/fsm"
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

// newEdit returns the edit for the result of f.Additions, which must not be nil. For each recipient whom Postfix does not find, the
// EditGuard asks it whether it adds that address.
func (m *Monitor) newEdit(f *adoptedfile.TrackedFile, additions *fsm.Table) stale.Edit {
	if !dict.IsPattern(additions.Type) {
		return stale.Edit{Table: f.Table, Path: f.Path, AddsDomain: hasDomainKey(additions), Lookup: additions.Get}
	}
	current := m.config.Table(f.Table)
	lookup := func(key []byte) (value []byte, found bool) { return matchAddedRule(current, additions, key) }
	return stale.Edit{Table: f.Table, Path: f.Path, AddsDomain: true, Lookup: lookup} // Any rule may match a domain.
}

// matchAddedRule finds an address that the merged rules match, and the current rules do not. current may be nil.
func matchAddedRule(current, merged *fsm.Table, key []byte) (value []byte, found bool) {
	user, domain, _ := mailaddr.Cut(key)
	if len(user) == 0 || len(domain) == 0 {
		return nil, false // Postfix looks up no parts of an address in a pattern table.
	}
	after, _ := merged.Match(key, 0) // Rules that fail would add nobody.
	if !after.Found || current == nil {
		return after.Value, after.Found
	}
	before, _ := current.Match(key, 0)
	return after.Value, !before.Found
}

// hasDomainKey reports whether a key looks like example.com.
func hasDomainKey(entries *fsm.Table) bool {
	for key := range entries.All() {
		if bytes.ContainsRune(key, '.') && !bytes.ContainsRune(key, '@') {
			return true
		}
	}
	return false
}
