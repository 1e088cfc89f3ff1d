package history

import (
	"log/slog"
	"slices"

	"postraft/fsm/internal/table"
)

// A Recorder changes a History. Its calls must not overlap: for each log entry, any number of Add and Rename are followed by
// one FinishEntry.
type Recorder struct {
	*History
}

// NewRecorder returns the Recorder of an empty History. maxTableBytes is the option of that name in package fsm, and 0 means no
// limit. logger gets a warning for each Loss, and may be nil.
func NewRecorder(maxTableBytes int64, logger *slog.Logger) Recorder {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	return Recorder{History: &History{
		limits: limits{
			maxChanges: defaultMaxChanges,
			maxOlder:   defaultMaxOlder,
			maxDropped: defaultMaxDropped,
			maxSpared:  defaultMaxSpared,
			maxAll:     maxTableBytes,
		},
		logger:      logger,
		tables:      map[string]*tableHistory{},
		lastRefresh: map[string]Record{},
		protected:   map[uint64]*protectedChange{},
	}}
}

// Add stores a change of a table. version is the version of the table before the change, 0 if it did not exist. The record
// counts towards the limits once FinishEntry is called.
func (h Recorder) Add(name string, version uint64, r Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.tables[name]
	if r.kind() == entryRefreshed {
		h.lastRefresh[name] = Record{Index: r.Index, Time: r.Time, Origin: r.Origin}
		return
	}
	if t == nil {
		t = &tableHistory{name: name, completeSince: version}
		if version == 0 {
			t.completeSince = h.completeSince
		}
		h.tables[name] = t
	}
	var previous Record
	if len(t.records) > 0 {
		previous = t.records[len(t.records)-1]
	}
	if previous.Index != r.Index {
		h.uncounted = append(h.uncounted, t)
	}
	if previous.Node == r.Node {
		r.Node = previous.Node // The records share one string in memory.
	}
	if r.Before != nil {
		r.Before = versionSince(r.Before, previous.Index)
	}
	r.rebuildable = true
	t.records = append(t.records, r)
}

// Rename moves the changes of a table to its new name. version is the version of the table, index that of the log entry
// which renames it. The caller then adds a record under each of the two names.
func (h Recorder) Rename(from, to string, version, index uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	moved := h.tables[from]
	if moved == nil {
		moved = &tableHistory{completeSince: version}
	}
	if earlier := h.tables[to]; earlier != nil {
		moved = joinHistories(earlier, moved)
	}
	moved.name = to
	h.tables[to] = moved
	h.tables[from] = &tableHistory{name: from, completeSince: index}
	h.recountLocked()
}

// joinHistories returns the history of a name that an earlier table had, and that another table takes now. A name has one
// table at any index, and the earlier table must stay restorable. So the moved table keeps only its changes since the
// earlier one gave up the name.
func joinHistories(earlier, moved *tableHistory) *tableHistory {
	last := earlier.records[len(earlier.records)-1]
	if last.Way == WayRename && hasRenameAt(moved.records, last.Index) {
		return moved // The table returns to its previous name.
	}
	vacated := max(last.Index, earlier.completeSince)
	joined := &tableHistory{
		records:       slices.Concat(earlier.records, moved.records[firstAfter(moved.records, vacated):]),
		completeSince: earlier.completeSince,
	}
	for i := len(earlier.records); i < len(joined.records); i++ {
		if r := &joined.records[i]; r.Before != nil {
			r.Before = versionSince(r.Before, vacated)
		}
	}
	if moved.completeSince > vacated {
		joined.completeSince = moved.completeSince
		for i := range earlier.records { // The gaps of the moved table now follow these records.
			r := &joined.records[i]
			r.superseded = true
			r.rebuildable = r.rebuildable && r.Index < last.Index
		}
	}
	return joined
}

// versionSince returns t with a Version of at least index. A renamed table can be older than the drop of an earlier table of
// its name, and a restore of its own version number would then return that other table.
func versionSince(t *table.Table, index uint64) *table.Table {
	if t.Version >= index {
		return t
	}
	return table.WithVersion(t, index)
}
