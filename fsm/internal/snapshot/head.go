package snapshot

import (
	"errors"
	"iter"

	"postraft/dict"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
	"postraft/fsm/internal/writeorder"
	"postraft/fsm/packed"
)

// The types in this file are stored as JSON, with these field names. Nodes also compare the digest of that JSON.

// A Header says who wrote a snapshot, and when.
type Header struct {
	Index   uint64
	Term    uint64
	Created string // RFC 3339
	Node    string
	Program string // version of the program that wrote it
}

// A TableHead stands for a table. The blocks of its Entries, Metadata, Base and Order follow later, in that order.
type TableHead struct {
	Name     string
	Type     string
	Version  uint64
	Settings dict.Settings `json:",omitzero"`
	Entries  BlocksHead

	// Metadata stands for table.Metadata. Releases without notes and temporary values refuse a snapshot that has this field.
	Metadata *BlocksHead `json:",omitempty"`

	// Base stands for the records of a table.Base. The field is omitted while it is unused, because it raises the data format.
	Base *BlocksHead `json:",omitempty"`

	// Order is the order in which the entries of a cache were written. Only raft's own snapshots have it.
	// Without it, all entries count as written when the snapshot is restored.
	Order *OrderHead `json:",omitempty"`
}

// parts returns the heads of all Blocks of the table, in the order in which those follow. Only a cache can have an order.
func (h TableHead) parts() []BlocksHead {
	parts := []BlocksHead{h.Entries}
	if h.Metadata != nil {
		parts = append(parts, *h.Metadata)
	}
	if h.Base != nil {
		parts = append(parts, *h.Base)
	}
	if h.Order != nil && h.Settings.IsCache() {
		parts = append(parts, h.Order.Numbers)
	}
	return parts
}

// An OrderHead stands for a writeorder.Order.
type OrderHead struct {
	writeorder.Counters
	Numbers BlocksHead
}

// A BlocksHead stands for some Blocks.
type BlocksHead struct {
	Count  int // of entries
	Digest packed.Digest
}

// Blocks are the entries of a packed.Table or packed.Assembler.
type Blocks interface {
	Len() int
	Digest() packed.Digest
	Blocks() iter.Seq[[]byte]
}

// A Body collects the blocks that follow the head. The head must list them in the order in which they were added. The zero value is
// empty.
type Body struct {
	// Origin is the state to which the blocks belong. Emit raises its alarm if they are corrupt. It may be nil.
	Origin *state.State

	parts []Blocks
}

// Add adds some blocks, which must not change afterwards.
func (b *Body) Add(blocks Blocks) BlocksHead {
	b.parts = append(b.parts, blocks)
	return BlocksHead{Count: blocks.Len(), Digest: blocks.Digest()}
}

// AddTable adds the entries, the metadata and the base of a table.
func (b *Body) AddTable(name string, t *table.Table) TableHead {
	head := TableHead{
		Name:     name,
		Type:     t.Type,
		Version:  t.Version,
		Settings: t.Settings,
		Entries:  b.Add(t.Table),
	}
	if t.HasMetadata() {
		head.Metadata = new(b.Add(table.Metadata(t)))
	}
	if base := t.Base(); base != nil {
		head.Base = new(b.Add(base.Records()))
	}
	return head
}

// AddTableWithOrder is AddTable that also adds the order of a cache.
func (b *Body) AddTableWithOrder(name string, t *table.Table) TableHead {
	head := b.AddTable(name, t)
	if order := table.Order(t); order != nil {
		head.Order = &OrderHead{Counters: order.Counters, Numbers: b.Add(order.Numbers())}
	}
	return head
}

// Blocks yields all blocks. Each is valid until the next one is yielded.
func (b *Body) Blocks() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, part := range b.parts {
			for block := range part.Blocks() {
				if !yield(block) {
					return
				}
			}
		}
	}
}

// ErrCorruptMemory says that entries have changed since their digest was computed, as when a bit flips.
var ErrCorruptMemory = errors.New("the tables in this node's memory are corrupt: their entries do not match their digest")

// Emit passes all blocks to write, and compares them with their digests on the way. It returns the first error of write, or
// ErrCorruptMemory. A block is valid during the call.
func (b *Body) Emit(write func(block []byte) error) error {
	for _, part := range b.parts {
		var tally packed.Tally
		for block := range part.Blocks() {
			if err := tally.Append(block); err != nil {
				return b.reportCorruption()
			}
			if err := write(block); err != nil {
				return err
			}
		}
		if tally.Len() != part.Len() || tally.Digest() != part.Digest() {
			return b.reportCorruption()
		}
	}
	return nil
}

func (b *Body) reportCorruption() error {
	if b.Origin != nil {
		state.RaiseAlarm(b.Origin, ErrCorruptMemory)
	}
	return ErrCorruptMemory
}
