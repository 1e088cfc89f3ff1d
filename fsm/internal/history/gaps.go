package history

import "slices"

// victims says for the records of tables, by position, whether they are evicted.
type victims map[*tableHistory][]bool

// of returns the marks of a table's records, for the caller to set at least one.
func (v victims) of(t *tableHistory) []bool {
	if v[t] == nil {
		v[t] = make([]bool, len(t.records))
	}
	return v[t]
}

// markRecordsAt marks all records that a table has of the log entry at index.
func (v victims) markRecordsAt(t *tableHistory, index uint64) {
	evicted := v.of(t)
	end := firstAfter(t.records, index)
	for i := firstAfter(t.records, index-1); i < end; i++ {
		evicted[i] = true
	}
}

// markRecordsBefore marks the records that a table has of log entries before index, if there are any.
func (v victims) markRecordsBefore(t *tableHistory, index uint64) {
	for i := range firstAfter(t.records, index-1) {
		v.of(t)[i] = true
	}
}

func (h *History) removeLocked(v victims) {
	if len(v) == 0 {
		return
	}
	for t, evicted := range v {
		t.remove(evicted)
		if len(t.records) == 0 {
			delete(h.tables, t.name)
			h.completeSince = max(h.completeSince, t.completeSince)
		}
	}
	h.recountLocked()
}

// remove replaces the records by those that are not evicted, and marks in these what the new gaps mean for them.
func (t *tableHistory) remove(evicted []bool) {
	last := len(evicted) - 1
	for !evicted[last] {
		last--
	}
	t.completeSince = max(t.completeSince, t.records[last].Index)
	if last == len(t.records)-1 && t.records[last].Dropped {
		t.records = nil // Neither the table nor its last version exists, so its earlier changes apply to nothing.
		return
	}
	affected, rest := t.records[:last+1], t.records[last+1:]
	count := len(rest)
	for _, isEvicted := range evicted[:last] {
		if !isEvicted {
			count++
		}
	}
	kept := make([]Record, 0, min(2*count, len(t.records))) // A writer who has filled the history will probably continue.
	for i := range affected {
		if !evicted[i] {
			kept = append(kept, affected[i])
		}
	}
	if len(kept) > 0 {
		markSuperseded(kept, affected, evicted)
		markNotRebuildable(kept, affected, evicted)
	}
	// A snapshot does not hold the previous version of a rename, so the record can only stay while that can be rebuilt.
	kept = slices.DeleteFunc(kept, func(r Record) bool { return r.kind() == tableRenamedHere && !r.rebuildable })
	t.records = append(kept, rest...)
}

// markSuperseded sets Record.superseded in kept, which are copies of those of all that are not evicted.
func markSuperseded(kept, all []Record, evicted []bool) {
	newest := map[string]int{} // position in kept of each key's newest change so far
	var wholes []int           // positions in kept of the changes of the whole table that are not marked yet
	markWholesAfter := func(position int) {
		for len(wholes) > 0 && wholes[len(wholes)-1] > position {
			kept[wholes[len(wholes)-1]].superseded = true
			wholes = wholes[:len(wholes)-1]
		}
	}
	next := 0 // position in kept
	for i := range all {
		r := &all[i]
		switch {
		case !evicted[i]:
			if r.Whole {
				wholes = append(wholes, next)
			} else if r.changesEntry() {
				newest[string(r.Key)] = next
			}
			next++
		case r.changesEntry():
			position, found := newest[string(r.Key)]
			if found {
				kept[position].superseded = true
			} else {
				position = -1
			}
			markWholesAfter(position)
		case r.Whole:
			// What r did to an entry shows in what comes next: in a later record, or in the table. But r may be the only
			// evidence that the entry had changed before it.
			markWholesAfter(-1)
			for key, position := range newest {
				if !r.Before.Item(kept[position].Key).Equal(kept[position].NewItem()) {
					kept[position].superseded = true
					delete(newest, key)
				}
			}
		}
	}
}

// markNotRebuildable clears Record.rebuildable in kept, which are copies of those of all that are not evicted. It goes back in
// time as Undo does, and tracks the keys that Undo would leave with a wrong value.
func markNotRebuildable(kept, all []Record, evicted []bool) {
	repairable := map[string]bool{} // the keys that an earlier record may set right again
	for i := range kept {
		if !kept[i].Whole {
			repairable[string(kept[i].Key)] = true
		}
	}
	wrongKeys := map[string]bool{}
	wrongTable := false // only an earlier version of the whole table sets it right
	intact := true      // whether the table is right after the log entry of the current record
	next := len(kept) - 1
	for i := len(all) - 1; next >= 0; i-- {
		r := &all[i]
		if i == len(all)-1 || all[i+1].Index != r.Index {
			intact = !wrongTable && len(wrongKeys) == 0
		}
		if evicted[i] {
			if !r.Whole && repairable[string(r.Key)] {
				wrongKeys[string(r.Key)] = true
			} else {
				wrongTable = true
			}
			continue
		}
		if !intact {
			kept[next].rebuildable = false
		}
		next--
		switch {
		case !r.Whole:
			delete(wrongKeys, string(r.Key))
		case r.kind() != tableRenamedHere: // A rename is not relied on, because it is removed if it cannot be rebuilt itself.
			wrongTable = false
			clear(wrongKeys)
		}
	}
}
