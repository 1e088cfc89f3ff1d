package adopted

// This file serves "postraft merge". The agent merges edits by itself, so the request first waits for that. It then runs a round of its own,
// which tries each held version again and carries out the operator's decision.

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/dbfile"
)

// Merge implements Tracker.
func (m *Monitor) Merge(ctx context.Context, request api.MergeRequest) ([]api.FileMerge, error) {
	m.CheckOnce(ctx)
	tables, err := m.findTables(request.Files)
	if err != nil {
		return nil, err
	}
	if len(tables) == 0 {
		return []api.FileMerge{}, nil
	}
	if err := m.awaitQueue(ctx, tables); err != nil {
		return nil, err
	}
	if m.isAnyRevertHeld(tables) {
		m.config.Board.Broadcast(ctx) // The last relay of a deployment must know that the others already have the revert.
	}
	if err := m.awaitLeader(ctx); err != nil {
		return nil, err
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	for _, table := range tables {
		m.originals.Files[table].ForgetReadErrors()
	}
	r := m.newRoundLocked(ctx, request, time.Now)
	results, err := r.run(ctx, m.edits.dueOnRequest(tables, time.Now()))
	if err != nil {
		return nil, err
	}
	reports := []api.FileMerge{}
	hasShownWarnings := false
	for _, result := range results {
		report := m.reportOn(result.file)
		report.Outcome = result.decision
		reports = append(reports, report)
		if request.IsShown && result.file.Report.MarkShown() {
			hasShownWarnings = true
		}
	}
	if hasShownWarnings {
		m.checkLocked(ctx) // After a failure to save, the next Check tries again.
	}
	return reports, nil
}

// awaitQueue waits until MergeEdits has examined the present files of some tables. A file that keeps changing is examined at least once.
func (m *Monitor) awaitQueue(ctx context.Context, tables []string) error {
	start := time.Now()
	m.edits.poll(start)
	ticker := time.NewTicker(pollInterval / 4)
	defer ticker.Stop()
	lastContact := time.Time{}
	for m.edits.isAnyWaitingSince(tables, start) {
		// Without a leader, the wait would be in vain.
		if time.Since(lastContact) >= leaderTimeout {
			if err := m.awaitLeader(ctx); err != nil {
				return err
			}
			lastContact = time.Now()
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return fmt.Errorf("the agent is still merging the edit, and will continue: %w", context.Cause(ctx))
		}
	}
	return nil
}

func (m *Monitor) isAnyRevertHeld(tables []string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(tables, func(table string) bool {
		held := m.originals.Files[table].Held
		return held != nil && held.Reason == api.HeldRevert
	})
}

// findTables returns the sorted tables of the migrated files that a request names.
func (m *Monitor) findTables(names []string) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.updateQueueLocked(m.config.Settings())
	var all []string
	tablesByName := map[string][]string{} // Two tables can share one text.
	for _, f := range m.originals.Sorted() {
		if !m.edits.has(f.Table) {
			continue
		}
		all = append(all, f.Table)
		for _, name := range namesOf(f.Original) {
			tablesByName[name] = append(tablesByName[name], f.Table)
		}
	}
	if len(names) == 0 {
		return all, nil
	}

	var tables []string
	for _, name := range names {
		found := tablesByName[filepath.Clean(name)]
		if len(found) == 0 && filepath.IsAbs(name) {
			found = m.tablesBehindLinkLocked(name, all)
		}
		if len(found) == 0 {
			return nil, api.Errorf(api.Usage, "%s is not a migrated file on this relay", name).
				Advise("to list the migrated files, run: %s", m.command("merge"))
		}
		tables = append(tables, found...)
	}
	slices.Sort(tables)
	return slices.Compact(tables), nil
}

// namesOf returns the name of a file's table, and the paths of its text and of any indexed file that it can have.
func namesOf(o adoptedfile.Original) []string {
	text := filepath.Clean(o.Path)
	if bare, isBare := dbfile.ParseName(o.Database); isBare {
		text = filepath.Clean(bare.Map)
	}
	names := []string{o.Table, text}
	for _, suffix := range dict.DatabaseSuffixes(dict.DatabaseTypes()) {
		names = append(names, text+suffix)
	}
	return names
}

// tablesBehindLinkLocked returns those of some tables whose file is the one at a path.
func (m *Monitor) tablesBehindLinkLocked(path string, tables []string) []string {
	isOtherFile := func(table string) bool { return !fsutil.IsSameFile(path, m.originals.Files[table].Path) }
	return slices.DeleteFunc(slices.Clone(tables), isOtherFile)
}

// reportOn returns what has become of the edits of a file.
func (m *Monitor) reportOn(f *adoptedfile.TrackedFile) api.FileMerge {
	return api.FileMerge{
		File:      f.Path,
		Table:     f.Table,
		Last:      m.lastMergeOf(f),
		Held:      f.Held,
		LeftOut:   m.leftOutKeysOf(f),
		Unbuilt:   f.Unbuilt,
		IsMissing: f.IsMissing,
		NeedsRoot: f.NeedsRoot,
	}
}

// lastMergeOf returns the last merge of a file, and says which of its keys have changed again since.
func (m *Monitor) lastMergeOf(f *adoptedfile.TrackedFile) *api.LastMerge {
	if f.Report.Last == nil {
		return nil
	}
	last := *f.Report.Last
	keys := filemerge.Changes{Added: last.Added, Changed: last.Changed, Deleted: last.Deleted}.Keys()
	if len(keys) == 0 {
		return &last
	}
	node := m.cluster.Service.Node()
	log := filemerge.TableLog{History: node.FSM().History(), State: node.FSM().State(), Table: f.Table, OwnNode: node.Name()}
	last.ChangedSince = log.KeysChangedAfter(last.Index, keys)
	return &last
}

// leftOutKeysOf returns the left-out keys of a file, with their commands. It omits the values of a private file, which may be passwords.
func (m *Monitor) leftOutKeysOf(f *adoptedfile.TrackedFile) api.LeftOutKeys {
	leftOut := f.Report.LeftOut
	leftOut.Keys = slices.Clone(leftOut.Keys)
	isPrivate := f.Permissions.Text.IsPrivate() || f.Permissions.Database.IsPrivate()
	hasExpressions := dict.IsPattern(f.Type) && f.Type != dict.TypeCIDR
	for i := range leftOut.Keys {
		left := &leftOut.Keys[i]
		value := left.Value
		if isPrivate {
			left.Value = ""
			value = "VALUE"
		}
		switch {
		case hasExpressions:
		case left.IsDeleted:
			left.Command = m.command("delete", f.Table, left.Key)
		default:
			left.Command = m.command("put", f.Table, left.Key, value)
		}
	}
	return leftOut
}

// command returns a command line that reaches this agent. name is a command with its flags.
func (m *Monitor) command(name string, arguments ...string) string {
	words := []string{"postraft", name}
	if m.config.RunDir != api.DefaultRunDir {
		words = append(words, "--run-dir", tablefile.ShellQuote(m.config.RunDir))
	}
	if slices.ContainsFunc(arguments, func(argument string) bool { return strings.HasPrefix(argument, "-") }) {
		words = append(words, "--")
	}
	for _, argument := range arguments {
		words = append(words, tablefile.ShellQuote(argument))
	}
	return strings.Join(words, " ")
}
