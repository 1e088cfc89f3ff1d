package fsm

import (
	"cmp"
	"slices"
	"time"

	"postraft/dict"
)

const (
	recent = 30 * dict.Day // changes of this age are removed only when no older ones are left

	// cacheShare is the fraction of History.maxChanges that caches may take in any case, so that they can be watched.
	cacheShare = 8
)

// limitChanges removes changes of entries until they are within their limit. now is the time of the newest log entry. The result
// depends only on the log, so it is equal on all nodes.
func (h *History) limitChanges(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.sum.changes-h.sum.cached > h.maxChanges {
		limit := now.Add(-recent).Truncate(dict.Day) // in whole days, because each removal copies the table's records
		name, size := h.largest(func(t *tableHistory) int64 { return t.sizeBefore(limit) })
		if size == 0 {
			name, size = h.largest(func(t *tableHistory) int64 { return t.changes - t.cached })
		}
		h.dropUpTo(name, h.tables[name].indexAfter(size/2, (*Record).byPerson), (*Record).isVersion)
	}
	for h.sum.changes > h.maxChanges && h.sum.cached > h.maxChanges/cacheShare {
		name, size := h.largest(func(t *tableHistory) int64 { return t.cached })
		h.dropUpTo(name, h.tables[name].indexAfter(size/2, (*Record).ByCache),
			func(r *Record) bool { return r.isVersion() || !r.Whole && r.byPerson() })
	}
}

// sizeBefore returns how many bytes the changes take that people made before a time.
func (t *tableHistory) sizeBefore(limit time.Time) (size int64) {
	for i := 0; i < len(t.records) && t.records[i].Time.Before(limit); i++ {
		if r := &t.records[i]; r.byPerson() {
			size += r.size()
		}
	}
	return size
}

// indexAfter returns the index up to which the records that count take size bytes.
func (t *tableHistory) indexAfter(size int64, counts func(*Record) bool) (index uint64) {
	for i := 0; size > 0; i++ {
		if r := &t.records[i]; counts(r) {
			index, size = r.Index, size-r.size()
		}
	}
	return index
}

// limitVersions removes former versions until they are within their limits. tables is the size of the tables in bytes.
func (h *History) limitVersions(tables int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for {
		excess := h.sum.older - h.maxOlder
		if h.maxAll > 0 {
			excess = max(excess, tables+h.sum.changes+h.sum.older+h.sum.newest-h.maxAll)
		}
		size := func(t *tableHistory) int64 { return t.older }
		switch {
		case excess <= 0 || h.sum.older+h.sum.newest == 0:
			return
		case excess > h.sum.older: // to remove all of these would not be enough
			size = func(t *tableHistory) int64 { return t.newest }
		}
		name, _ := h.largest(size)
		records := h.tables[name].records
		oldest := slices.IndexFunc(records, func(r Record) bool { return r.isVersion() })
		h.dropUpTo(name, records[oldest].Index, func(r *Record) bool { return r.Way == WayCommand && !r.Whole })
	}
}

// largest returns the table with the largest size, and of several the one with the oldest change. The caller holds h.mu.
func (h *History) largest(size func(*tableHistory) int64) (name string, most int64) {
	for n, t := range h.tables {
		if s := size(t); s > most ||
			s == most && s > 0 && cmp.Or(cmp.Compare(t.records[0].Index, h.tables[name].records[0].Index), cmp.Compare(n, name)) < 0 {
			name, most = n, s
		}
	}
	return name, most
}

// dropUpTo removes the changes of a table up to an index, except those to keep. The caller holds h.mu.
func (h *History) dropUpTo(table string, upTo uint64, keep func(*Record) bool) {
	t := h.tables[table]
	// As many changes as before will probably follow, so the capacity stays the same.
	next := &tableHistory{completeSince: max(t.completeSince, upTo), records: make([]Record, 0, len(t.records))}
	for i := range t.records {
		if r := &t.records[i]; r.Index > upTo || keep(r) {
			next.add(*r)
		}
	}
	h.sum.add(t.historySize, -1)
	h.sum.add(next.historySize, 1)
	h.tables[table] = next
	if len(next.records) == 0 {
		delete(h.tables, table)
		h.completeSince = max(h.completeSince, next.completeSince)
	}
}
