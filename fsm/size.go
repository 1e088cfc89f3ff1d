package fsm

import (
	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/packed"
)

// Estimated memory of a table and of an entry, in bytes, besides keys and values. Measured with a million entries:
// short entries written in random order take up to 17 bytes more than their keys and values. Addresses in order take
// less than these, because they share beginnings and ends.
const (
	tableOverhead = 512
	entryOverhead = 16
)

// Size estimates how many bytes of memory the tables take, with their compiled rules.
func (s *State) Size() int64 { return s.size }

func sizeOf(t *packed.Table) int64 { return t.Bytes() + int64(t.Len())*entryOverhead }

// SizeOf returns what a table with this type and these entries adds to State.Size, unless it is a cache.
func SizeOf(typ string, entries *packed.Table) int64 {
	return tableOverhead + sizeOf(entries) + rulesSize(typ, entries)
}

func rulesSize(typ string, entries *packed.Table) int64 {
	return pattern.Footprint(typ, entries.Len(), entries.Bytes())
}

// Size returns what a table adds to State.Size. It is 0 if t is nil.
func (t *Table) Size() int64 {
	if t == nil {
		return 0
	}
	return t.size() + rulesSize(t.Type, t.Table)
}

// size returns the size of a table without its compiled rules, 0 where t is nil.
func (t *Table) size() int64 {
	if t == nil {
		return 0
	}
	size := tableOverhead + sizeOf(t.Table)
	if t.cache != nil {
		size += sizeOf(t.cache.byNumber) + sizeOf(t.cache.byKey)
	}
	if t.meta != nil {
		size += sizeOf(t.meta.items) + sizeOf(t.meta.deadlines)
	}
	return size
}

// Fits reports whether the tables take at most limit bytes of memory after a command. waiting is the size of the writes
// that will be applied before. A command that does not make the tables grow always fits.
func (f *FSM) Fits(body Body, waiting, limit int64) bool {
	s := f.State()
	growth := int64(0)
	switch c := body.(type) {
	case *StageChunk: // while a table is replaced, both versions are in memory: the new one may use as much as all tables
		return f.StagedSize()+int64(c.size()) <= max(limit, s.size)
	case *IfUnchanged:
		return c.Then.Body == nil || f.Fits(c.Then.Body, waiting, limit)
	case *StageCommit:
		growth = f.commitGrowth(s, c)
	case *Write:
		for _, op := range c.Ops {
			growth += s.tables[op.Table].growth(op.Kind, op.Key, op.Value)
		}
	default:
		b := f.clone().newBatch()
		body.apply(b)
		growth = b.finish().size - s.size
	}
	return growth <= 0 || s.size+waiting+growth <= limit
}

// StagedSize estimates how many bytes of memory the imports take that are not committed yet.
func (f *FSM) StagedSize() (size int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.stages {
		for _, t := range s.tables {
			size += t.blocks.Bytes() + int64(t.blocks.Len())*entryOverhead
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
	tables := s.tables
	if c.DropOthers {
		growth, tables = -s.size, nil
	}
	content, items := stage.split()
	for i, staged := range content {
		t, next := tables[staged.name], staged.blocks.Table()
		if t == nil || dict.IsPattern(staged.typ) || !c.Merge && (c.IfVersion == 0 || c.Restore) {
			growth += SizeOf(staged.typ, next) - t.Size() + itemsGrowth(nil, items[staged.name])
			if !c.Restore {
				growth += t.retainedSize()
			}
			continue
		}
		if i == 0 {
			growth += itemsGrowth(t, items[staged.name])
		}
		kind := OpUpdate
		if i > 0 { // the second table holds the keys to remove, see StageCommit.IfVersion
			kind = OpDelete
		}
		for key, value := range next.All() {
			growth += t.growth(kind, key, value)
		}
	}
	return growth
}

// retainedSize estimates how much of t's memory an import keeps at most: the metadata and the temporary values. t may be nil.
func (t *Table) retainedSize() int64 {
	if !t.HasMetadata() {
		return 0
	}
	size := sizeOf(t.meta.items) + sizeOf(t.meta.deadlines)
	for key, item := range t.TemporaryItems() {
		size += int64(len(key) + len(item.Temporary.Value) + entryOverhead)
	}
	return size
}

// itemsGrowth estimates by how many bytes t grows when staged items replace its own. Both may be nil.
func itemsGrowth(t *Table, items *packed.Table) (growth int64) {
	if items == nil {
		return 0
	}
	for key, encoded := range items.After(nil) {
		growth += itemSize(key, decodeStored(encoded)) - itemSize(key, t.Item(key))
	}
	return growth
}

// itemSize estimates the memory of an item, which has an element in up to three packed tables.
func itemSize(key []byte, item dict.Item) int64 {
	if item.Current().Value == nil {
		return 0
	}
	size := len(key) + entryOverhead + len(item.Current().Value)
	if !item.IsPlain() {
		size += len(key) + entryOverhead + len(item.EncodeMetadata())
	}
	if item.IsTemporary() {
		size += len(deadlineKey(key, item.Expires)) + entryOverhead
	}
	return int64(size)
}

// growth estimates by how many bytes t grows when one entry is changed. It is 0 if t is nil.
func (t *Table) growth(kind OpKind, key, value []byte) (growth int64) {
	if t == nil {
		return 0
	}
	if old, ok := t.Get(key); ok {
		growth -= int64(len(key)+len(old)) + entryOverhead
	}
	if kind == OpUpdate {
		growth += int64(len(key)+len(value)) + entryOverhead
	}
	return growth
}
