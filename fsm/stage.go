package fsm

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"postraft/dict"
	"postraft/fsm/internal/table"
	"postraft/fsm/internal/wire"
	"postraft/fsm/packed"
)

// A stage holds the tables of an import, which is too large for one log entry, until a StageCommit puts them in place.
// It is immutable, because a snapshot may be reading it: each chunk makes a new one.
type stage struct {
	tables []stagedTable
	chunks uint64 // number of chunks so far
	index  uint64 // of the log entry with the last chunk
}

type stagedTable struct {
	name, typ string
	settings  dict.Settings
	blocks    *packed.Assembler
}

// TypeItems is the Type of a StagePart whose values are results of dict.Item.Encode. A stage may have one for each table.
// The command that ends the stage gives each of its keys exactly that item, after all other changes.
const TypeItems = "items"

// TypeBase is the Type of a StagePart with the records of a Base. The command that ends the stage gives the table that base, even if it
// changes nothing else in it. A new base alone is no new version of the table, and is not in the history.
const TypeBase = "base"

// withStagedBases calls change, and then stores the bases of a stage. It removes the previous ones first, which spares change the work
// of updating them.
func (b *batch) withStagedBases(s *stage, change func()) {
	for _, part := range s.tables {
		if part.holdsBase() {
			b.setBase(part.name, nil)
		}
	}
	change()
	for _, part := range s.tables {
		if part.holdsBase() {
			b.setBase(part.name, part.blocks.Table())
		}
	}
}

func (b *batch) setBase(name string, records *packed.Table) {
	if t := b.table(name); t != nil {
		b.tables.Store(name, table.WithBase(t, records))
	}
}

func (t stagedTable) holdsBase() bool {
	return t.typ == TypeBase
}

func (t stagedTable) holdsItems() bool {
	return t.typ == TypeItems
}

// split returns the tables of the stage that hold entries, and those with items by name.
func (s *stage) split() (tables []stagedTable, items map[string]*packed.Table) {
	items = map[string]*packed.Table{}
	for _, t := range s.tables {
		if t.holdsItems() {
			items[t.name] = t.blocks.Table()
		} else if !t.holdsBase() {
			tables = append(tables, t)
		}
	}
	return tables, items
}

// A StageChunk adds tables and entries to a stage. The first chunk has the number 1 and creates the stage. A chunk is
// refused unless its number is the next one.
type StageChunk struct {
	ID     ID
	Number uint64
	Parts  []StagePart
}

// A StagePart starts a new table in a stage and holds its first blocks. If Table is empty, its blocks belong to the
// table that was started last.
type StagePart struct {
	Table, Type string
	Settings    dict.Settings
	Blocks      [][]byte // as of package packed, in ascending order of keys
}

func (c *StageChunk) size() int {
	size := 32
	for _, p := range c.Parts {
		size += 256 + len(p.Table)
		for _, b := range p.Blocks {
			size += len(b) + binary.MaxVarintLen32
		}
	}
	return size
}

func (c *StageChunk) encode(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, c.ID[:]...), c.Number)
	for _, p := range c.Parts {
		dst = wire.AppendBytes(dst, p.Table)
		if p.Table != "" {
			dst = wire.AppendBytes(wire.AppendBytes(dst, p.Type), wire.JSON(p.Settings))
		}
		dst = binary.AppendUvarint(dst, uint64(len(p.Blocks)))
		for _, b := range p.Blocks {
			dst = wire.AppendBytes(dst, b)
		}
	}
	return dst
}

func (c *StageChunk) decode(d *wire.Decoder) {
	copy(c.ID[:], d.Take(uint64(len(c.ID))))
	c.Number = d.Uint()
	for d.Len() > 0 {
		p := StagePart{Table: string(d.Bytes())}
		if p.Table != "" {
			p.Type = string(d.Bytes())
			if err := dict.CheckTableType(p.Type); err != nil && p.Type != TypeItems && p.Type != TypeBase { // see TableType
				d.Fail("%v", err)
			}
			d.JSON(d.Bytes(), &p.Settings)
		}
		for range d.Uint() {
			if d.Err() != nil {
				return
			}
			p.Blocks = append(p.Blocks, d.Bytes())
		}
		c.Parts = append(c.Parts, p)
	}
}

func (c *StageChunk) apply(b *batch) Result {
	s := b.f.stages[c.ID]
	if s == nil {
		s = &stage{}
	}
	if c.Number != s.chunks+1 {
		return Result{Status: NoStage}
	}
	next := &stage{tables: slices.Clone(s.tables), chunks: c.Number, index: b.index}
	for _, p := range c.Parts {
		if p.Type == TypeItems {
			b.f.noteItemsUsed()
		}
		if p.Type == TypeBase {
			b.f.noteLevel(baseLevel)
		}
		if err := next.add(p); err != nil {
			return refused(err)
		}
	}
	b.f.stages[c.ID] = next
	return Result{}
}

// add adds a part to a stage that is not in use yet.
func (s *stage) add(p StagePart) error {
	switch {
	case p.Table != "":
		if err := cmp.Or(dict.CheckTableName(p.Table), p.Settings.Check(p.Type)); err != nil {
			return err
		}
		s.tables = append(s.tables, stagedTable{name: p.Table, typ: p.Type, settings: p.Settings, blocks: &packed.Assembler{}})
	case len(s.tables) == 0:
		return errors.New("the import begins in the middle of a table")
	}
	t := &s.tables[len(s.tables)-1]
	t.blocks = t.blocks.Clone()
	check := dict.CheckEntry
	if t.holdsItems() {
		check = nil // The command that ends the stage knows the type of the table; see table.CheckItems.
	}
	if t.holdsBase() {
		check = table.CheckBaseRecord
	}
	for _, b := range p.Blocks {
		if err := t.blocks.AppendChecked(b, check); err != nil {
			return err
		}
	}
	return nil
}

// StageAbort discards a stage.
type StageAbort struct{ ID ID }

func (c *StageAbort) apply(b *batch) Result {
	if b.f.stages[c.ID] == nil {
		return Result{Status: NoStage}
	}
	delete(b.f.stages, c.ID)
	return Result{}
}
