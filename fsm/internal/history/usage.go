package history

import "slices"

// A class says which limit of the history applies to a record. Each record is in exactly one class.
type class int

const (
	classCache        class = iota // Postfix wrote the entry, or it expired
	classProtected                 // part of a protectedChange
	classChange                    // any other record without a previous version
	classLastVersion               // holds the newest previous version of its table
	classOlderVersion              // holds an earlier one
	classCount
)

// A usage is how many bytes of memory the records of each class take.
type usage [classCount]int64

// A protectedChange is a log entry that is the newest change of at least one table. An undo needs all of it, so its records
// are protected from eviction in the other tables too.
type protectedChange struct {
	tables   []*tableHistory // that have records of the entry
	newestOf int             // how many of these have no newer change
}

func (h *History) classOfLocked(t *tableHistory, r *Record) class {
	switch {
	case r.ByCache():
		return classCache
	case h.protected[r.Index] != nil:
		return classProtected
	case !r.holdsOldTable():
		return classChange
	case r.Index == t.lastVersion:
		return classLastVersion
	default:
		return classOlderVersion
	}
}

// countLocked adds the records of one log entry to the usage, or subtracts them if sign is -1.
func (h *History) countLocked(index uint64, sign int64, tables ...*tableHistory) {
	for _, t := range tables {
		records := recordsAt(t.records, index)
		for i := range records {
			r := &records[i]
			h.usage[h.classOfLocked(t, r)] += sign * r.size()
		}
	}
}

// countEntryLocked counts the records that the log entry at index has added, and moves the records that these succeed as
// newest change or last version to their new class. Its result equals that of recountLocked.
func (h *History) countEntryLocked(index uint64) {
	newestOf := 0
	for _, t := range h.uncounted {
		added := recordsAt(t.records, index)
		if slices.ContainsFunc(added, func(r Record) bool { return r.holdsOldTable() }) {
			previous := t.lastVersion
			h.countLocked(previous, -1, t)
			t.lastVersion = index
			h.countLocked(previous, 1, t)
		}
		if slices.ContainsFunc(added, func(r Record) bool { return r.isUndoable() }) {
			h.releaseLocked(t.newestChange)
			t.newestChange = index
			newestOf++
		}
	}
	if newestOf > 0 {
		h.protected[index] = &protectedChange{tables: slices.Clone(h.uncounted), newestOf: newestOf}
	}
	h.countLocked(index, 1, h.uncounted...)
	clear(h.uncounted)
	h.uncounted = h.uncounted[:0]
}

// releaseLocked notes that the log entry at index is no longer the newest change of one of its tables.
func (h *History) releaseLocked(index uint64) {
	change := h.protected[index]
	if change == nil {
		return
	}
	change.newestOf--
	if change.newestOf > 0 {
		return
	}
	h.countLocked(index, -1, change.tables...)
	delete(h.protected, index)
	h.countLocked(index, 1, change.tables...)
}

// recountLocked derives the protected changes and the usage from the records. Nothing else goes into them, so a node that has
// read a snapshot evicts the same records as one that has applied the log.
func (h *History) recountLocked() {
	h.protected = map[uint64]*protectedChange{}
	for _, t := range h.tables {
		t.newestChange = lastIndex(t.records, (*Record).isUndoable)
		t.lastVersion = lastIndex(t.records, (*Record).holdsOldTable)
		if t.newestChange == 0 {
			continue
		}
		if h.protected[t.newestChange] == nil {
			h.protected[t.newestChange] = &protectedChange{}
		}
		h.protected[t.newestChange].newestOf++
	}
	h.usage = usage{}
	for _, t := range h.tables {
		listedAt := uint64(0)
		for i := range t.records {
			r := &t.records[i]
			c := h.classOfLocked(t, r)
			h.usage[c] += r.size()
			if c == classProtected && r.Index != listedAt {
				change := h.protected[r.Index]
				change.tables = append(change.tables, t)
				listedAt = r.Index
			}
		}
	}
}

// lastIndex returns the index of the newest record that matches, 0 if none does.
func lastIndex(records []Record, matches func(*Record) bool) uint64 {
	for i := len(records) - 1; i >= 0; i-- {
		if matches(&records[i]) {
			return records[i].Index
		}
	}
	return 0
}
