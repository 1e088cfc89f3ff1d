package history

import (
	"slices"

	"postraft/dict/fallback"
)

// A fallback copy keeps no history. Only its reader writes it, so there is nothing to undo, and its earlier versions would preserve the
// secret values that a sync has dropped.

// ForgetFallbacks removes the records of the fallback copies that the log entry at index has changed or dropped. It must precede
// FinishEntry. isFallback judges a table as that entry has left it.
func (h Recorder) ForgetFallbacks(index uint64, isFallback func(name string) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()

	// Until FinishEntry, h.uncounted lists the tables to which this log entry has added records.
	touched := h.uncounted
	kept := touched[:0]
	for _, t := range touched {
		added := recordsAt(t.records, index)
		if isFallback(t.name) || holdsFallback(t.name, added) {
			h.forgetLocked(t, added)
		} else {
			kept = append(kept, t)
		}
	}
	clear(touched[len(kept):])
	h.uncounted = kept

	if forgotten := len(touched) - len(kept); forgotten > 0 {
		for _, t := range kept {
			shrinkChange(recordsAt(t.records, index), uint32(forgotten))
		}
	}
}

// forgetLocked removes the history of a table, and remembers only when and by whom it was written. added has its records from the current
// log entry. There is at least one, because Add lists a table in h.uncounted only together with a record.
func (h *History) forgetLocked(t *tableHistory, added []Record) {
	h.lastRefresh[t.name] = Record{Index: added[0].Index, Time: added[0].Time, Origin: added[0].Origin}
	if len(t.records) > len(added) {
		h.needsRecount = true // The older records have been counted towards the limits.
	}
	delete(h.tables, t.name)
}

// shrinkChange takes the forgotten tables out of a change of several tables, such as the restore of a snapshot file. Record.Together is
// the number of tables in that change, and an undo is refused if it finds the records of fewer.
func shrinkChange(records []Record, forgotten uint32) {
	for i := range records {
		records[i].Together -= min(forgotten, records[i].Together)
	}
}

// holdsFallback reports whether a table was a fallback copy before one of some records, as it is when a copy is dropped.
func holdsFallback(name string, records []Record) bool {
	return slices.ContainsFunc(records, func(r Record) bool { return r.Before != nil && fallback.IsCopy(name, r.Before.Item) })
}
