package adopted

// A colleague who adds jobs@example.com to /etc/postfix/virtual and runs postmap expects mail for it at once. Postfix no longer reads that
// file, so the relay must defer this mail until somebody merges the edit. This file notices such edits, passes their additions to the
// EditGuard, and describes them for the status.

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"strings"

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
//
// A missing file is left to Check. Many editors remove a file for a moment, and one that was seen missing can only add entries afterwards.
func (m *Monitor) CheckOriginals(ctx context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.published.Load() == nil {
		return // Only the first Check finds out which files to track.
	}
	current := map[string]adoptedfile.Stats{}
	for name, f := range m.originals.Files {
		if m.config.Table(name) == nil {
			continue // The file counts as changed once the node has caught up.
		}
		stats, err := f.CurrentStats()
		if err != nil {
			stats = m.checkedStats[name]
		}
		current[name] = stats
	}
	if !maps.Equal(current, m.checkedStats) {
		m.checkedStats = current
		m.checkOriginalsLocked(ctx, m.config.Settings()) // If the state cannot be stored, the next Check tries again, and logs that.
	}
}

// checkOriginalsLocked compares the original files with their tables, and passes the additions to the EditGuard.
func (m *Monitor) checkOriginalsLocked(ctx context.Context, settings Settings) error {
	m.originals.Read = func(file api.AdoptedFile) (*packed.Table, error) {
		return adoptedfile.ReadOriginal(ctx, postcmd.Commands(settings.ConfigDir), file)
	}
	err := m.originals.Check(settings.Manages)
	m.publishEditsLocked()
	return err
}

// publishEditsLocked passes the additions of all files to the EditGuard.
//
// After a start, the node answers Postfix before the files have been compared with their tables. Until then, a changed file is assumed to
// add every address.
func (m *Monitor) publishEditsLocked() {
	if m.config.EditGuard == nil {
		return
	}
	settings := m.config.Settings()
	var edits []stale.Edit
	for _, f := range m.originals.Sorted() {
		if f.IsRetired || settings.Manages(f.AdoptedFile) {
			continue
		}
		additions := f.Additions()
		if additions != nil {
			edits = append(edits, m.newEdit(f, additions))
		} else if !f.IsChecked() && f.MayHaveAdditions() {
			edits = append(edits, stale.Edit{Table: f.Table, Path: f.Path, Lookup: findEveryKey})
		}
	}
	m.config.EditGuard.SetEdits(edits)
}

func findEveryKey([]byte) (value []byte, found bool) {
	return nil, true
}

// newEdit returns the edit of a file whose additions have fixed keys, or are the rules of a pattern table.
func (m *Monitor) newEdit(f *adoptedfile.TrackedFile, additions *fsm.Table) stale.Edit {
	if !dict.IsPattern(additions.Type) {
		return stale.Edit{Table: f.Table, Path: f.Path, AddsDomain: hasDomainKey(additions), Lookup: additions.Get}
	}
	table := m.config.Table(f.Table)
	lookup := func(key []byte) (value []byte, found bool) {
		user, domain, _ := mailaddr.Cut(key)
		if len(user) == 0 || len(domain) == 0 {
			return nil, false // Postfix looks up no parts of an address in a pattern table.
		}
		merged, _ := additions.Match(key, 0) // Rules that fail would add nobody.
		if merged.Found && table != nil {
			present, _ := table.Match(key, 0)
			return merged.Value, !present.Found
		}
		return merged.Value, merged.Found
	}
	return stale.Edit{Table: f.Table, Path: f.Path, AddsDomain: true, Lookup: lookup}
}

func hasDomainKey(entries *fsm.Table) bool {
	for key := range entries.All() {
		if bytes.ContainsRune(key, '.') && !bytes.ContainsRune(key, '@') {
			return true
		}
	}
	return false
}

// editFinding returns the finding for an original file that has an edit which its table lacks.
func (m *Monitor) editFinding(f *adoptedfile.TrackedFile, configDir string) finding {
	command := m.adoptCommand(configDir, "--repair")
	report := f.Report(command)
	table := m.config.Table(f.Table)
	watchedFile := m.config.WatchedElsewhere(f.Table)
	if watchedFile != "" {
		report = f.ReportWatched(command, watchedFile)
	} else if table != nil && table.Base() != nil {
		report = f.ReportDeployed(command)
	}
	found := finding{
		Table:   f.Table,
		Summary: report.Summary,
		Details: report.Details,
		Advice:  report.Advice,
		Impact:  report.Impact,
		Edit:    report.Edit,
	}

	additions := f.Additions()
	if additions != nil && m.config.EditGuard != nil {
		found.Impact = m.config.EditGuard.ImpactOf(m.newEdit(f, additions))
	}
	if found.Impact == api.ImpactNewDeferred {
		found.Details += "; that relay defers mail for the added recipients"
	}
	return found
}

// describeMailAfterEdit returns the effect on mail of a warning about an edited file, or "" if that is not known.
func describeMailAfterEdit(warning api.Warning) string {
	missesChanges := fmt.Sprintf("known mail flows, but Postfix on %s misses the changes", strings.Join(warning.Nodes, " and "))
	switch warning.Impact {
	case api.ImpactOutdated:
		return missesChanges
	case api.ImpactNewDeferred:
		return missesChanges + ", and defers the recipients that they add; relays without the edit reject them"
	case api.ImpactRejected:
		return missesChanges + ", and may reject the recipients that they add"
	default:
		return ""
	}
}
