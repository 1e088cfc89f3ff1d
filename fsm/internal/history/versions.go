package history

// This file limits the memory that previous versions of tables take.
//
// A restore or a large import leaves the whole previous table in the history. A table's "last version" is the most recent of these, and the
// others are its "older versions". The last version matters most, because the undo of a restore needs it even after later changes.
//
// The history has two allowances, each as large as max_table_bytes:
//
//	allowance   is used by                             what remains is for
//	first       the newest change of each table        last versions
//	second      the tables, and all other changes      the remaining last versions, and then older versions
//
// For example, suppose that the limit is 32 MB, and that a table of 24 MB is restored. The restore is the newest change of that table, so
// the previous 24 MB count toward the first allowance. After a put, they become the last version. They would not fit into the 8 MB that the
// table leaves of the second allowance, but they still fit into the first.
//
// Invariant: versions take only the room that remains, so they never cause the eviction of another kind of record.

// FitBeside evicts unprotected versions until the rest fit beside tables of this many bytes.
func (h Recorder) FitBeside(tables int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.keepAll {
		h.fitBesideLocked(tables)
	}
}

// fitBesideLocked evicts last versions only if they would not fit even without the older ones.
func (h *History) fitBesideLocked(tables int64) {
	room := h.roomForVersions(h.usage, tables)
	if h.usage[classLastVersion] > room.total {
		// The older versions take part, because one of them would otherwise become the last version of its table.
		h.evictLocked(eviction{
			classes:  []class{classOlderVersion, classLastVersion},
			need:     h.usage[classLastVersion] + h.usage[classOlderVersion] - room.total,
			byWriter: true,
		})
	}
	h.limitOlderVersionsLocked(min(room.older, room.total-h.usage[classLastVersion]))
}

// limitOlderVersionsLocked evicts older versions until they take at most maxBytes.
func (h *History) limitOlderVersionsLocked(maxBytes int64) {
	excess := h.usage[classOlderVersion] - maxBytes
	if excess > 0 {
		h.evictLocked(eviction{classes: []class{classOlderVersion}, need: excess, byWriter: true})
	}
}

// A versionRoom is how many bytes the unprotected versions may take.
type versionRoom struct {
	total int64 // for the last and the older versions together
	older int64 // for the older versions alone
}

// roomForVersions returns what tables of this many bytes, and the records other than versions, leave of the two allowances.
func (l limits) roomForVersions(used usage, tables int64) versionRoom {
	changes := used[classChange] + used[classCache]
	leftOfMaxHistory := max(0, maxHistory-used[classProtected]-changes)
	if l.maxAll == 0 {
		return versionRoom{total: leftOfMaxHistory, older: leftOfMaxHistory}
	}
	leftOfFirst := max(0, l.maxProtected()-used[classProtected])
	leftOfSecond := max(0, l.maxAll-tables-changes)
	return versionRoom{
		total: min(leftOfFirst+leftOfSecond, leftOfMaxHistory),
		older: leftOfSecond,
	}
}
