package history

import (
	"slices"

	"postraft/dict/fallback"
)

// A fallback copy keeps no history. Only its reader writes it, so there is nothing to undo, and its earlier versions would preserve the
// secret values that a sync has dropped.

// ForgetCopies removes the records of the fallback copies that the log entry at index has changed or dropped. It must precede
// FinishEntry. isCopy judges a table as that entry has left it.
func (h Recorder) ForgetCopies(index uint64, isCopy func(name string) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.keepAll {
		return
	}
	changed := len(h.uncounted)
	h.uncounted = slices.DeleteFunc(h.uncounted, func(t *tableHistory) bool {
		added := recordsAt(t.records, index)
		if !isCopy(t.name) && !holdsCopy(t.name, added) {
			return false
		}
		h.lastRefresh[t.name] = Record{Index: index, Time: added[0].Time, Origin: added[0].Origin}
		h.needsRecount = h.needsRecount || len(added) < len(t.records)
		delete(h.tables, t.name)
		return true
	})

	// The rest of a change of several tables, such as the restore of a snapshot file, can still be undone.
	forgotten := uint32(changed - len(h.uncounted))
	if forgotten == 0 {
		return
	}
	for _, t := range h.uncounted {
		added := recordsAt(t.records, index)
		for i := range added {
			added[i].Together -= min(forgotten, added[i].Together)
		}
	}
}

// holdsCopy reports whether one of some records has a previous version that is a fallback copy.
func holdsCopy(name string, records []Record) bool {
	return slices.ContainsFunc(records, func(r Record) bool { return r.Before != nil && fallback.IsCopy(name, r.Before.Item) })
}
