package fsm

import (
	"maps"

	"postraft/dict"
	"postraft/fsm/internal/table"
)

// Fits reports whether the tables take at most limit bytes of memory after a command. waiting is the size of the writes
// that will be applied before. A command that does not make the tables grow always fits.
func (f *FSM) Fits(body Body, waiting, limit int64) bool {
	size := f.State().Size()
	growth := f.Growth(body)
	if _, isChunk := unconditional(body).(*StageChunk); isChunk {
		// While a table is replaced, both versions are in memory. The new one may use as much as all tables.
		return f.StagedSize()+growth <= max(limit, size)
	}
	return growth <= 0 || size+waiting+growth <= limit
}

// unconditional returns a command without its conditions. The result is nil if it has only conditions.
func unconditional(body Body) Body {
	if conditional, isConditional := body.(*IfUnchanged); isConditional {
		return unconditional(conditional.Then.Body)
	}
	return body
}

// Growth estimates how many bytes of memory a command adds to the tables, or to a stage. It is negative if the command frees memory.
func (f *FSM) Growth(body Body) int64 {
	s := f.State()
	switch c := unconditional(body).(type) {
	case nil:
		return 0
	case *StageChunk:
		return int64(c.size())
	case *StageCommit:
		return f.commitGrowth(s, c)
	case *Set:
		return f.settingsGrowth(s, c)
	case *Write:
		growth := int64(0)
		for _, op := range c.Ops {
			t, _ := s.Table(op.Table)
			growth += entryGrowth(t, op.Kind, op.Key, op.Value)
		}
		return growth
	default:
		b := f.clone().newBatch()
		c.apply(b)
		return b.finish().Size() - s.Size()
	}
}

// settingsGrowth estimates by how many bytes a table grows with new settings. A table that becomes a cache needs memory for the order
// of its writes. The entries beyond its max-entries do not count, although only later commands remove most of them.
func (f *FSM) settingsGrowth(s *State, c *Set) int64 {
	before, exists := s.Table(c.Table)
	if !exists {
		return 0
	}
	b := f.clone().newBatch()
	c.apply(b)
	after, _ := b.finish().Table(c.Table)
	size := after.Size()
	entries := int64(after.Len())
	if limit := after.Settings.MaxEntries; limit > 0 && entries > limit {
		size = size / entries * limit
	}
	return size - before.Size()
}

// EvictVersions frees the previous versions of a table in this node's history, except one that the newest change of a table needs for its
// undo. It changes no table, and no other node.
func (f *FSM) EvictVersions(table string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.history.EvictVersions(table)
}

// StagedSize estimates how many bytes of memory the imports take that are not committed yet.
func (f *FSM) StagedSize() (size int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.stages {
		for _, t := range s.tables {
			size += table.EntriesSize(t.blocks)
		}
	}
	return size
}

// commitGrowth estimates by how many bytes the tables grow with the commit of a stage. To apply it to a copy would take
// as long as the import itself.
func (f *FSM) commitGrowth(s *State, c *StageCommit) (growth int64) {
	f.mu.Lock()
	stage := f.stages[c.ID]
	f.mu.Unlock()
	if stage == nil {
		return 0
	}
	tables := maps.Collect(s.Each())
	if c.DropOthers {
		growth = -s.Size()
		tables = nil
	}
	content, items := stage.split()
	for i, staged := range content {
		t := tables[staged.name]
		next := staged.blocks.Table()
		if t == nil || dict.IsPattern(staged.typ) || !c.Merge && (c.IfVersion == 0 || c.Restore) {
			growth += table.SizeOf(staged.typ, next) - t.Size() + table.ItemsGrowth(nil, items[staged.name])
			if !c.Restore {
				growth += table.RetainedSize(t)
			}
			continue
		}
		if i == 0 {
			growth += table.ItemsGrowth(t, items[staged.name])
		}
		kind := OpUpdate
		if i > 0 { // the second table holds the keys to remove, see StageCommit.IfVersion
			kind = OpDelete
		}
		for key, value := range next.All() {
			growth += entryGrowth(t, kind, key, value)
		}
	}
	return growth
}

// entryGrowth estimates by how many bytes t grows when one entry is changed. It is 0 if t is nil.
func entryGrowth(t *Table, kind OpKind, key, value []byte) (growth int64) {
	if t == nil {
		return 0
	}
	if old, ok := t.Get(key); ok {
		growth -= table.EntrySize(key, old)
	}
	if kind == OpUpdate {
		growth += table.EntrySize(key, value)
	}
	return growth
}
