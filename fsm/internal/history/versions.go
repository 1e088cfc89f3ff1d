package history

// This file limits the memory that previous versions of tables take.
//
// A restore or a large import leaves the whole previous table in the history. The history sorts its records into classes:
//
//	classProtected            the newest change of each table, which this file never evicts
//	classLastVersion          the most recent previous version of a table, which the undo of a restore needs
//	classOlderVersion         any earlier version
//	classChange, classCache   the changes of single entries
//
// Versions have no budget of their own. They use what is left of two budgets, each normally as large as the setting max_table_bytes:
//
//	budget      size             is charged first for                  the rest may hold
//	protected   maxProtected()   the protected changes                 last versions
//	shared      maxAll           the tables, and changes of entries    last versions, and then older versions
//
// For example, each budget is 32 MB, and a table of 24 MB is restored and then edited. Its last version takes 24 MB. The table leaves only
// 8 MB of the shared budget, but the version fits into the protected budget.
//
// In addition, the whole history must stay below maxHistory bytes, so that it fits into a snapshot.
//
// Invariant: versions never cause the eviction of another kind of record.

// FitBeside evicts versions until the rest fit into the budgets, given that the current tables take tableBytes.
func (h Recorder) FitBeside(tableBytes int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.fitVersionsLocked(tableBytes)
}

// EvictVersions evicts the versions of one table, except for a protected one. It must not be called during a log entry.
func (h Recorder) EvictVersions(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t := h.tables[name]; t != nil {
		evicted := victims{}
		h.addUnprotectedVersionsLocked(evicted, t)
		h.removeLocked(evicted)
	}
}

// fitVersionsLocked evicts older versions first. It evicts last versions only if they alone exceed the room for versions.
func (h *History) fitVersionsLocked(tableBytes int64) {
	room := h.roomForVersions(h.usage, tableBytes)
	if h.usage[classLastVersion] > room.forAll {
		// When the last version of a table is evicted, the version before it becomes the last one. Evicting from classLastVersion alone
		// might therefore free no room in that class.
		versionBytes := h.usage[classLastVersion] + h.usage[classOlderVersion]
		h.evictVersionsLocked(versionBytes-room.forAll, classOlderVersion, classLastVersion)
	}
	leftByLastVersions := room.forAll - h.usage[classLastVersion]
	h.limitOlderVersionsLocked(min(room.forOlder, leftByLastVersions))
}

func (h *History) limitOlderVersionsLocked(maxBytes int64) {
	excess := h.usage[classOlderVersion] - maxBytes
	if excess > 0 {
		h.evictVersionsLocked(excess, classOlderVersion)
	}
}

// evictVersionsLocked frees bytesToFree among the records of the classes. The user or program whose records take the most memory loses
// records first, so a busy script cannot displace the versions of an operator.
func (h *History) evictVersionsLocked(bytesToFree int64, classes ...class) {
	h.evictLocked(eviction{classes: classes, need: bytesToFree, byWriter: true})
}

// A versionRoom is how many bytes versions may take.
type versionRoom struct {
	forAll   int64 // the last and the older versions together
	forOlder int64 // the older versions alone; forAll limits them too
}

// roomForVersions returns what the tables and the other records leave of the budgets.
func (l limits) roomForVersions(used usage, tableBytes int64) versionRoom {
	protectedBytes := used[classProtected]
	entryChangeBytes := used[classChange] + used[classCache]
	freeInSnapshot := max(0, maxHistory-protectedBytes-entryChangeBytes)

	hasBudgets := l.maxAll != 0
	if !hasBudgets {
		return versionRoom{forAll: freeInSnapshot, forOlder: freeInSnapshot}
	}
	freeInProtected := max(0, l.maxProtected()-protectedBytes)
	freeInShared := max(0, l.maxAll-tableBytes-entryChangeBytes)
	return versionRoom{
		forAll:   min(freeInProtected+freeInShared, freeInSnapshot),
		forOlder: freeInShared,
	}
}
