package history

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
)

const (
	defaultMaxChanges = 32 << 20
	defaultMaxOlder   = 64 << 20
	defaultMaxDropped = 64 << 20
	defaultMaxSpared  = 4 << 20

	// maxHistory limits the history whatever memory the node has. All of it then fits into the first frame of a snapshot, whose
	// length has 32 bits, so no snapshot has to leave anything out.
	maxHistory = 2 << 30

	// recent is the age up to which a change outlives the older changes of its writer.
	recent = 30 * dict.Day

	// cacheShare is the fraction of maxChanges that caches may take in any case, so that they can be watched.
	cacheShare = 8

	// evictionShare is the fraction of maxChanges that an eviction of changes frees at least. An eviction reads the whole
	// history, so it must be rare.
	evictionShare = 8

	// protectedSlack is the fraction of their limit that an eviction of protected changes may free beyond what is needed. With
	// thousands of small tables, each log entry would otherwise cause an eviction.
	protectedSlack = 32
)

// limits bound the memory of a History, in bytes. Only maxAll can differ between nodes.
type limits struct {
	maxChanges int64 // for classChange and classCache
	maxOlder   int64 // for classOlderVersion
	maxDropped int64 // for the last versions of dropped tables; see dropped.go
	maxSpared  int64 // for the small dropped tables that stay beyond maxDropped
	maxAll     int64 // for the newest changes, and again for the rest together with the tables; see versions.go. 0 means no limit
}

// MaxEntryRecords returns how many bytes the records of one import may take in one table. A larger import is recorded as a
// previous version of the table instead. That takes no more than the table did, and evicts no changes of entries.
func (h Recorder) MaxEntryRecords() int64 { return h.maxEntryRecords() }

func (l limits) maxEntryRecords() int64 {
	return l.maxChanges / 2
}

// maxProtected returns the limit for the newest changes of all tables. Any one import or drop fits: it is recorded either as
// entries within maxEntryRecords, or as versions of tables that were within maxAll.
func (l limits) maxProtected() int64 {
	if l.maxAll == 0 {
		return maxHistory
	}
	return min(max(l.maxAll, l.maxEntryRecords()), maxHistory)
}

// FinishEntry counts the records of a log entry and evicts what exceeds the limits. now is the time in the entry. It runs after
// each entry, not each batch, so that the result depends only on the log and is equal on all nodes.
func (h Recorder) FinishEntry(index uint64, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	dropsTable := slices.ContainsFunc(h.uncounted, (*tableHistory).isDropped)
	h.countEntryLocked(index)
	if h.needsRecount {
		h.recountLocked()
		h.needsRecount = false
	}
	if dropsTable {
		h.limitDroppedLocked()
	}
	h.limitProtectedLocked(index, now)
	h.limitChangesLocked(now)
	h.limitCachesLocked()
	h.limitOlderVersionsLocked(h.maxOlder)
	h.fitVersionsLocked(0)
}

func (h *History) limitChangesLocked(now time.Time) {
	excess := h.usage[classChange] - h.maxChanges
	if excess <= 0 {
		return
	}
	h.evictLocked(eviction{
		classes:   []class{classChange},
		need:      excess + h.maxChanges/evictionShare,
		byWriter:  true,
		oldBefore: now.Add(-recent),
		thin:      true,
	})
}

// limitCachesLocked leaves caches what the other changes do not use, so that they never evict those.
func (h *History) limitCachesLocked() {
	allowed := max(h.maxChanges-h.usage[classChange], h.maxChanges/cacheShare)
	used := h.usage[classCache]
	if used > allowed {
		h.evictLocked(eviction{classes: []class{classCache}, need: max(used-allowed, used/2)})
	}
}

// A protectedSize is the size of the protected change at an index, in bytes.
type protectedSize struct {
	index uint64
	size  int64
}

// limitProtectedLocked is the last resort when the newest changes of all tables together are too large. The spared tables of dropped.go
// only use room that no other change needs, so they are evicted if that is enough. index is the log entry that was just applied.
func (h *History) limitProtectedLocked(index uint64, now time.Time) {
	// An eviction can make a table's earlier change its newest, so one round may not be enough.
	for h.usage[classProtected] > h.maxProtected() {
		spared := h.displacedDropsLocked()
		if room := h.roomForDropsLocked(spared); room >= 0 {
			h.keepSmallestDropsLocked(spared, room)
			continue
		}
		h.forgetDroppedLocked(now.Add(-recent))
		h.evictLargestProtectedLocked(index, -h.roomForDropsLocked(h.displacedDropsLocked()))
	}
}

// evictLargestProtectedLocked frees excess bytes of the protected changes, and reports the evicted ones as lost. The change at index stays
// if it fits on its own.
func (h *History) evictLargestProtectedLocked(index uint64, excess int64) {
	limit := h.maxProtected()
	evicted := victims{}
	for _, change := range h.protectedBySizeLocked() {
		if excess <= 0 && change.size-excess > limit/protectedSlack {
			break
		}
		if change.index == index && change.size <= limit {
			continue
		}
		excess -= change.size
		for _, t := range h.protected[change.index].tables {
			evicted.markRecordsAt(t, change.index)
			if t.newestChange == change.index {
				// One of the versions would otherwise become protected, and displace the newest change of another table.
				h.addUnprotectedVersionsLocked(evicted, t)
				h.reportLossLocked(t.name, fmt.Sprintf("change %d can no longer be undone, because the newest changes of "+
					"all tables need more than %d MiB; see max_table_bytes", change.index, limit>>20))
			}
		}
	}
	h.removeLocked(evicted)
}

// addUnprotectedVersionsLocked marks the previous versions of a table that are not part of a protected change.
func (h *History) addUnprotectedVersionsLocked(v victims, t *tableHistory) {
	for i := range t.records {
		if r := &t.records[i]; r.holdsOldTable() && h.protected[r.Index] == nil {
			v.of(t)[i] = true
		}
	}
}

// forgetDroppedLocked evicts the history of the tables that were dropped before a time.
func (h *History) forgetDroppedLocked(before time.Time) {
	evicted := victims{}
	for _, t := range h.tables {
		last := t.lastRecord()
		if last.Dropped && last.Time.Before(before) {
			evicted.markRecordsAt(t, last.Index)
		}
	}
	h.removeLocked(evicted)
}

// protectedBySizeLocked lists the protected changes, the largest first, and the oldest of equal ones.
func (h *History) protectedBySizeLocked() []protectedSize {
	list := make([]protectedSize, 0, len(h.protected))
	for index := range h.protected {
		list = append(list, protectedSize{index: index, size: h.protectedSizeLocked(index)})
	}
	slices.SortFunc(list, func(a, b protectedSize) int {
		return cmp.Or(cmp.Compare(b.size, a.size), cmp.Compare(a.index, b.index))
	})
	return list
}

// protectedSizeLocked returns the bytes that the log entry at index adds to classProtected, in all tables.
func (h *History) protectedSizeLocked(index uint64) int64 {
	change := h.protected[index]
	if change == nil {
		return 0
	}
	size := int64(0)
	for _, t := range change.tables {
		for _, r := range recordsAt(t.records, index) {
			if !r.ByCache() {
				size += r.size()
			}
		}
	}
	return size
}
