package fsm

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"sort"
	"sync"
	"time"
)

// recordOverhead estimates the memory of a Record in bytes, besides its key, values and former version of the table.
const recordOverhead = 200

// A Record is one change of a raft table: of one entry, or of the table as a whole. It must not be modified.
type Record struct {
	Index uint64    // of the log entry that made the change
	Time  time.Time // when the leader appended the log entry, by its clock
	Origin

	Change // of one entry

	// Together is how many tables the command has changed in one step, so that an undo notices when the history has lost one of
	// them. It is 0 for separate writes, and may be 0 for one table.
	Together uint32

	Whole   bool   // the table was created, dropped, imported or renamed
	Dropped bool   // with Whole: no table has the name afterwards
	Before  *Table `json:"-"` // with Whole: the former version of the table, nil if it was created
}

// isVersion reports whether the record has a former version of the table that takes memory. After a rename, the table
// itself still has the same entries.
func (r *Record) isVersion() bool { return r.Before != nil && r.Way != WayRename }

// ByCache reports whether Postfix changed the entry, or the entry expired.
func (r *Record) ByCache() bool { return !r.Whole && (r.Way == WayProxywrite || r.Way == WayExpiry) }

// byPerson reports whether the record is a change that no cache made, and holds no former version.
func (r *Record) byPerson() bool { return !r.ByCache() && !r.isVersion() }

// size estimates the memory of the record in bytes. A former version of a table counts in full, though it may share
// memory with later versions.
func (r *Record) size() int64 {
	size := int64(recordOverhead + len(r.Key) + len(r.Old) + len(r.New))
	if r.isVersion() {
		size += r.Before.size()
	}
	return size
}

// A History holds the recent changes of each table. It is part of raft's snapshots. Its methods may be called from any goroutine.
//
// With too many changes of entries, those of caches go first, then those that are not recent, then any. Each time the table that
// has most of them loses the older half. With too many former versions, the table that has most loses the oldest one. The newest
// former version of a table is removed only when the tables themselves need the memory.
type History struct {
	maxChanges int64 // limit for changes of entries, in bytes of memory
	maxOlder   int64 // limit for former versions of tables, without the newest one of each table
	maxAll     int64 // limit for the tables and their whole history; 0 means no limit

	mu            sync.Mutex
	tables        map[string]*tableHistory
	completeSince uint64      // tableHistory.completeSince of tables that are not in tables
	sum           historySize // sum of all tables
}

// A tableHistory holds the changes of one table. All changes after the log entry completeSince are there. Former
// versions and changes of people from before that may be there as well.
type tableHistory struct {
	records       []Record // sorted by Index. Readers hold parts of the slice, so it may only be appended to
	completeSince uint64
	historySize
}

// A historySize is how many bytes of memory the records take.
type historySize struct {
	changes int64 // of records without a former version of the table
	cached  int64 // the part of changes that caches made
	older   int64 // of records with one, except the newest of each table
	newest  int64 // of the newest record with a former version, of each table
}

func (s *historySize) add(t historySize, by int64) {
	s.changes += by * t.changes
	s.cached += by * t.cached
	s.older += by * t.older
	s.newest += by * t.newest
}

func (t *tableHistory) add(r Record) {
	t.records = append(t.records, r)
	if r.ByCache() {
		t.cached += r.size()
	}
	if !r.isVersion() {
		t.changes += r.size()
	} else {
		t.older += t.newest
		t.newest = r.size()
	}
}

// Records returns the changes of a table up to the State s, and the index after which they are complete.
func (h *History) Records(s *State, table string) (records []Record, begin uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t := h.tables[table]; t != nil {
		return t.records[:firstAfter(t.records, s.Index)], t.completeSince
	}
	if now := s.tables[table]; now != nil {
		return nil, now.Version
	}
	return nil, h.completeSince
}

// firstAfter returns the position of the first record after an index.
func firstAfter(records []Record, index uint64) int {
	return sort.Search(len(records), func(i int) bool { return records[i].Index > index })
}

// Since returns the changes of a table after an index, up to the State s. If completeSince is greater than after, the
// changes between them are missing.
func (h *History) Since(s *State, table string, after uint64) (found []Record, completeSince uint64) {
	records, begin := h.Records(s, table)
	return records[firstAfter(records, max(after, begin)):], begin
}

// Names returns the tables that have changes, also dropped ones, in order.
func (h *History) Names() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.tables))
}

// Versions returns the changes of a table up to the State s that hold a former version of it. At knows all versions
// from the index from on.
func (h *History) Versions(s *State, table string) (list []Record, from uint64) {
	records, from := h.Records(s, table)
	if i := firstAfter(records, from); i < len(records) && records[i].Whole && records[i].Before == nil {
		from = records[i].Index // the table was created by this entry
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
func (h *History) Imports(s *State, table string) (list []Record, entries []int) {
	records, _ := h.Since(s, table, 0)
	now, more := s.tables[table], 0 // more: how many entries more than now there were
	for i, r := range slices.Backward(records) {
		switch {
		case r.Whole:
			now, more = r.Before, 0
		case r.Old == nil:
			more--
		case r.New == nil:
			more++
		}
		if slices.Contains(imports, r.Way) && !r.Whole && (i == 0 || records[i-1].Index != r.Index) {
			list, entries = append(list, r), append(entries, now.Len()+more)
		}
	}
	return list, entries
}

// RenamedTo returns the present name of a table that was renamed, "" if the last change of the name was no rename.
func (h *History) RenamedTo(s *State, table string) string {
	records, _ := h.Records(s, table)
	if len(records) == 0 || records[len(records)-1].Way != WayRename {
		return ""
	}
	index := records[len(records)-1].Index
	for name := range s.tables {
		moved, _ := h.Records(s, name)
		if i := firstAfter(moved, index-1); i < len(moved) && moved[i].Index == index && moved[i].Way == WayRename {
			return name
		}
	}
	return ""
}

// At returns a table as it was after the log entry at index, nil if it did not exist. It starts from the table in s and
// undoes the later changes. ok is false if the history does not reach back so far. The settings are always the newest
// ones that the table had, except for NoUTF8, which says how the keys of that version are folded.
func (h *History) At(s *State, table string, index uint64) (t *Table, ok bool) {
	records, begin := h.Records(s, table)
	now := s.tables[table]
	newest := now // the version with the newest settings
	for i := len(records) - 1; newest == nil && i >= 0; i-- {
		newest = records[i].Before
	}
	later := records[firstAfter(records, index):]
	was := Undo(later, now)
	if index < begin && (was == nil || was.Version > index || len(later) > 0 && !later[0].Whole) {
		return nil, false
	}
	if was != nil && was.Settings != newest.Settings {
		with := *was
		with.Settings = newest.Settings
		with.Settings.NoUTF8 = was.Settings.NoUTF8
		was = &with
	}
	return was, true
}

// Undo returns a table as it was before the changes in records. now is the table after them.
func Undo(records []Record, now *Table) *Table {
	if i := slices.IndexFunc(records, func(r Record) bool { return r.Whole }); i >= 0 {
		records, now = records[:i], records[i].Before
	}
	if len(records) == 0 || now == nil {
		return now
	}
	e := now.Edit()
	for _, r := range slices.Backward(records) {
		if r.Old == nil {
			e.Delete(r.Key)
		} else {
			e.Put(r.Key, r.Old)
		}
	}
	return newTable(e.Table(), now.Type, records[0].Index-1, now.Settings)
}

// add stores a change of a table. version is the version of the table before the change, 0 if it did not exist.
func (h *History) add(table string, version uint64, r Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.tables[table]
	if t == nil {
		t = &tableHistory{completeSince: cmp.Or(version, h.completeSince)}
		h.tables[table] = t
	}
	if !r.Whole && r.Old != nil && bytes.Equal(r.Old, r.New) && slices.Contains(imports, r.Way) {
		return // an import has written the entry again only so that it does not expire
	}
	if n := len(t.records); n > 0 && t.records[n-1].Node == r.Node {
		r.Node = t.records[n-1].Node // share one string in memory
	}
	h.sum.add(t.historySize, -1)
	t.add(r)
	h.sum.add(t.historySize, 1)
}

// rename moves the changes of a table to its new name. version is the version of the table, index that of the log entry
// which renames it.
//
// If the history has an earlier table of the new name, which was dropped, the changes of that one stay. Only the changes
// after the drop are moved then.
func (h *History) rename(from, to string, version, index uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	moved := h.tables[from]
	if moved == nil {
		moved = &tableHistory{completeSince: version}
	}
	if earlier := h.tables[to]; earlier != nil {
		dropped := max(earlier.records[len(earlier.records)-1].Index, earlier.completeSince)
		both := &tableHistory{completeSince: moved.completeSince}
		if moved.completeSince <= dropped {
			both.completeSince = earlier.completeSince
		}
		for _, r := range slices.Concat(earlier.records, moved.records[firstAfter(moved.records, dropped):]) {
			both.add(r)
		}
		h.sum.add(earlier.historySize, -1)
		h.sum.add(moved.historySize, -1)
		h.sum.add(both.historySize, 1)
		moved = both
	}
	h.tables[from], h.tables[to] = &tableHistory{completeSince: index}, moved
}
