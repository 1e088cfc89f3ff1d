package history

import (
	"log/slog"
	"maps"
	"slices"
	"sync"

	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
)

// A History holds the recent changes of each table. It is part of raft's snapshots. Its methods may be called from any goroutine.
type History struct {
	limits
	logger *slog.Logger

	mu            sync.Mutex // guards the fields below
	tables        map[string]*tableHistory
	completeSince uint64 // tableHistory.completeSince of the names that have neither records nor a table
	losses        []Loss
	lastRefresh   map[string]Record // by table; see LastRefresh

	// These fields follow from the records, see recountLocked.
	usage     usage
	protected map[uint64]*protectedChange // by the index of the log entry

	uncounted    []*tableHistory // the tables to which the current log entry has added records
	needsRecount bool            // the current log entry has removed records that were counted
}

// A tableHistory holds the changes of one table. All changes after the log entry completeSince are there, and some
// earlier ones may be. Between log entries it has at least one record.
type tableHistory struct {
	name          string
	records       []Record // sorted by Index. Readers hold parts of the slice, so it may only be appended to or replaced
	completeSince uint64

	newestChange uint64 // index of the newest record that can be undone, 0 if there is none
	lastVersion  uint64 // index of the newest record with a previous version, 0 if there is none
}

// Records returns the changes of a table up to the State s, and the index after which they are complete.
func (h *History) Records(s *state.State, name string) (records []Record, begin uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t := h.tables[name]; t != nil {
		return t.records[:firstAfter(t.records, s.Index)], t.completeSince
	}
	if now, ok := s.Table(name); ok {
		return nil, now.Version
	}
	return nil, h.completeSince
}

// Since returns the changes of a table after an index, up to the State s. If completeSince is greater than after, the
// changes between them are missing.
func (h *History) Since(s *state.State, name string, after uint64) (found []Record, completeSince uint64) {
	records, begin := h.Records(s, name)
	return records[firstAfter(records, max(after, begin)):], begin
}

// LastRefresh returns the index, the time and the origin of the newest import that has written an entry of a table again with its
// value, or of the newest change of a fallback copy. The history has no records of those, and forgets this one at a restart.
func (h *History) LastRefresh(name string) Record {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lastRefresh[name]
}

// CompleteSince returns the index after which the history has all changes of all tables.
func (h *History) CompleteSince() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	since := h.completeSince
	for _, t := range h.tables {
		since = max(since, t.completeSince)
	}
	return since
}

// Names returns the tables that have changes, also dropped ones, in order.
func (h *History) Names() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.tables))
}

// Versions returns the changes of a table up to the State s that hold a previous version of it. At knows all versions
// from the index from on.
func (h *History) Versions(s *state.State, name string) (list []Record, from uint64) {
	records, from := h.Records(s, name)
	complete := records[firstAfter(records, from):]
	if len(complete) > 0 && complete[0].Whole && complete[0].Before == nil {
		from = complete[0].Index // This entry created the table.
	}
	for _, r := range records {
		if r.Before != nil {
			list = append(list, r)
		}
	}
	return list, from
}

// Imports returns the first change of each import that changed only some entries of a table, newest first, and how many entries
// the table had before it.
func (h *History) Imports(s *state.State, name string) (list []Record, entries []int) {
	records, _ := h.Since(s, name, 0)
	now, _ := s.Table(name)
	count := entryCount(now)
	for i, r := range slices.Backward(records) {
		switch {
		case r.Whole:
			count = entryCount(r.Before)
			continue
		case r.Old == nil && r.New != nil:
			count--
		case r.Old != nil && r.New == nil:
			count++
		}
		isFirst := i == 0 || records[i-1].Index != r.Index
		if isFirst && slices.Contains(imports, r.Way) {
			list = append(list, r)
			entries = append(entries, count)
		}
	}
	return list, entries
}

func entryCount(t *table.Table) int {
	if t == nil {
		return 0
	}
	return t.Len()
}

// RenamedTo returns the present name of a table that was renamed, "" if the last change of the name was no rename.
func (h *History) RenamedTo(s *state.State, name string) string {
	records, _ := h.Records(s, name)
	if len(records) == 0 || records[len(records)-1].Way != WayRename {
		return ""
	}
	index := records[len(records)-1].Index
	for other := range s.Each() {
		moved, _ := h.Records(s, other)
		if hasRenameAt(moved, index) {
			return other
		}
	}
	return ""
}

func hasRenameAt(records []Record, index uint64) bool {
	found := recordsAt(records, index)
	return len(found) > 0 && found[0].kind() == tableRenamedHere
}

// At returns a table as it was after the log entry at index, nil if it did not exist. It starts from the table in s and
// undoes the later changes. ok is false if the history lacks changes that are needed for this. The settings are always the
// newest ones that the table had, except for NoUTF8, which says how the keys of that version are folded.
func (h *History) At(s *state.State, name string, index uint64) (t *table.Table, ok bool) {
	records, begin := h.Records(s, name)
	now, _ := s.Table(name)
	next := firstAfter(records, index)
	known := index >= begin ||
		next > 0 && records[next-1].rebuildable ||
		isStoredVersion(records[next:], now, index)
	if !known {
		return nil, false
	}
	was := Undo(records[next:], now)
	if was == nil {
		return nil, true
	}
	newest := now
	for i := len(records) - 1; newest == nil; i-- { // The loop ends, because was comes from now or from one of these records.
		newest = records[i].Before
	}
	if was.Settings == newest.Settings {
		return was, true
	}
	adjusted := *was
	adjusted.Settings = newest.Settings
	adjusted.Settings.NoUTF8 = was.Settings.NoUTF8
	return &adjusted, true
}

// isStoredVersion reports whether the table as of index is in memory as it is, so that no change needs to be undone. later are
// the records after index, and now is the current table.
func isStoredVersion(later []Record, now *table.Table, index uint64) bool {
	stored := now
	if len(later) > 0 {
		stored = later[0].Before
	}
	return stored != nil && stored.Version <= index
}
