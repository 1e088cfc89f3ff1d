package history

import (
	"fmt"
	"slices"

	"postraft/dict/fallback"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
)

// Restore replaces all changes by those in the snapshot of s. It discards and reports what it cannot use, because the tables
// are right without their history, and refusing the snapshot would keep the node from serving them.
func (h Recorder) Restore(decoded Decoded, s *state.State) {
	var losses []Loss
	tables := map[string]*tableHistory{}
	completeSince := decoded.completeSince
	for _, t := range decoded.tables {
		now, _ := s.Table(t.name)
		switch {
		case fallback.IsCopy(t.name, now.Item) || holdsFallback(t.name, t.records): // A snapshot may have such a history.
		case t.err != nil:
			losses = append(losses, Loss{Table: t.name, Reason: "its records are invalid: " + t.err.Error()})
			completeSince = s.Index
		case len(t.records) == 0: // A snapshot may have this after an import that changed nothing.
			completeSince = max(completeSince, t.completeSince)
		default:
			err := t.rebuildRenames(now)
			if err != nil {
				losses = append(losses, Loss{Table: t.name, Reason: err.Error()})
				t.distrust(s.Index)
			}
			if len(t.records) > 0 {
				tables[t.name] = &t.tableHistory
			}
		}
	}
	if decoded.err != nil {
		losses = append(losses, Loss{Reason: decoded.err.Error()})
	}
	if decoded.err != nil || !decoded.present {
		completeSince = s.Index
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if !decoded.present && len(h.tables) > 0 {
		losses = append(losses, Loss{Reason: "it has no history, probably because version 1.0 wrote it"})
	}
	for _, loss := range losses {
		h.reportLossLocked(loss.Table, fmt.Sprintf("raft snapshot at index %d: %s", s.Index, loss.Reason))
	}
	h.tables = tables
	h.completeSince = completeSince
	h.recountLocked()
}

// rebuildRenames gives the previous version of each rename its entries. now is the table after all records.
func (t *decodedTable) rebuildRenames(now *table.Table) error {
	for i := len(t.records) - 1; i >= 0; i-- {
		r := &t.records[i]
		if r.kind() != tableRenamedHere {
			continue
		}
		after := Undo(t.records[i+1:], now)
		if after == nil || after.Digest() != t.renames[r.Index] {
			return fmt.Errorf("the changes since its rename at index %d do not match the table", r.Index)
		}
		rebuilt := *after
		rebuilt.Type = r.Before.Type
		rebuilt.Settings = r.Before.Settings
		r.Before = table.WithVersion(&rebuilt, r.Before.Version)
	}
	return nil
}

// distrust treats the records as having unknown gaps up to index. They can still be listed, and the stored versions restored.
func (t *tableHistory) distrust(index uint64) {
	t.completeSince = index
	t.records = slices.DeleteFunc(t.records, func(r Record) bool { return r.kind() == tableRenamedHere })
	for i := range t.records {
		t.records[i].rebuildable = false
		t.records[i].superseded = true
	}
}
