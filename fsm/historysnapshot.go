package fsm

import (
	"encoding/binary"
	"maps"
	"slices"

	"postraft/fsm/internal/wire"
	"postraft/fsm/packed"
)

// In raft's snapshots the history follows the JSON of the head, within the first frame. Version 1.0 reads that frame only up to
// the end of the JSON, so it ignores the history. Numbers are varints, and a text has its length first:
//
//	historyMagic  completeSince  table...
//	table:  name  completeSince  number of records  record...
//	record: flags  index  seconds  nanoseconds  way  node  token  [key]  [old]  [new]  [tableHead in JSON  block...]
//
// The previous version of a rename has no blocks: the reader rebuilds it from the table and the later records.
//
// Earlier releases discard the whole history if a table has no records, or if they cannot rebuild a rename. So a writer must
// never produce either.
//
// A history with notes or temporary values begins with historyMagicWithItems instead. Each record then ends with two more texts,
// the encoded old and new item, which are empty if both items are plain. The blocks of a previous version are followed by those of
// its metadata, if its tableHead lists any.
const (
	historyMagic          = "\nhistory 1\n"
	historyMagicWithItems = "\nhistory 2\n"
)

// The flags of a record. Earlier releases ignore isRebuildable and isSuperseded, and write neither.
const (
	hasKey = 1 << iota
	hasOld
	hasNew
	hasBefore
	isWhole
	isDropped
	isRebuildable
	isSuperseded

	togetherShift = 8 // the bits from here on have Record.Together
)

// A savedHistory is the content of a History at one index, as a snapshot has it.
type savedHistory struct {
	completeSince uint64
	tables        []tableHistory // sorted by name
}

// save returns the content of h. Later log entries do not change it.
func (h *History) save() *savedHistory {
	h.mu.Lock()
	defer h.mu.Unlock()
	saved := &savedHistory{completeSince: h.completeSince}
	for _, name := range slices.Sorted(maps.Keys(h.tables)) {
		saved.tables = append(saved.tables, *h.tables[name])
	}
	return saved
}

// encode passes the history to emit, in small parts that are valid during the call. A nil history has no parts.
func (s *savedHistory) encode(emit func([]byte)) {
	if s == nil {
		return
	}
	magic := historyMagic
	withItems := slices.ContainsFunc(s.tables, tableHistory.hasItems)
	if withItems {
		magic = historyMagicWithItems
	}
	emit(binary.AppendUvarint([]byte(magic), s.completeSince))
	for i := range s.tables {
		s.tables[i].encode(emit, withItems)
	}
}

func (t tableHistory) hasItems() bool {
	return slices.ContainsFunc(t.records, func(r Record) bool { return r.Items != nil || r.Before.HasMetadata() })
}

func (t *tableHistory) encode(emit func([]byte), withItems bool) {
	part := wire.AppendBytes(nil, t.name)
	part = binary.AppendUvarint(part, t.completeSince)
	part = binary.AppendUvarint(part, uint64(len(t.records)))
	emit(part)
	for i := range t.records {
		r := &t.records[i]
		part = r.encode(part[:0])
		emit(part)
		if r.isVersion() {
			for _, content := range []*packed.Table{r.Before.Table, r.Before.storedItems()} {
				for block := range content.Blocks() {
					part = wire.AppendBytes(part[:0], block)
					emit(part)
				}
			}
		}
		if withItems {
			part = appendItems(part[:0], r.Items)
			emit(part)
		}
	}
}

// appendItems appends both items. c may be nil.
func appendItems(dst []byte, c *ItemChange) []byte {
	if c == nil {
		return append(dst, 0, 0)
	}
	dst = wire.AppendBytes(dst, c.Old.Encode())
	return wire.AppendBytes(dst, c.New.Encode())
}

// encode appends the record without its blocks.
func (r *Record) encode(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, r.flags())
	dst = binary.AppendUvarint(dst, r.Index)
	dst = binary.AppendUvarint(dst, uint64(r.Time.Unix()))
	dst = binary.AppendUvarint(dst, uint64(r.Time.Nanosecond()))
	dst = binary.AppendUvarint(dst, uint64(r.Way))
	dst = wire.AppendBytes(dst, r.Node)
	dst = wire.AppendBytes(dst, r.Token)
	for _, text := range [][]byte{r.Key, r.Old, r.New} {
		if text != nil {
			dst = wire.AppendBytes(dst, text)
		}
	}
	if r.Before == nil {
		return dst
	}
	head := tableHead{
		Type:     r.Before.Type,
		Version:  r.Before.Version,
		Settings: r.Before.Settings,
		Entries:  blocksHead{Count: r.Before.Len(), Digest: r.Before.Digest()},
	}
	if r.Before.meta != nil {
		head.Metadata = &blocksHead{Count: r.Before.meta.items.Len(), Digest: r.Before.meta.items.Digest()}
	}
	return wire.AppendBytes(dst, wire.JSON(head))
}

func (r *Record) flags() uint64 {
	return uint64(r.Together)<<togetherShift |
		flagIf(r.Key != nil, hasKey) |
		flagIf(r.Old != nil, hasOld) |
		flagIf(r.New != nil, hasNew) |
		flagIf(r.Before != nil, hasBefore) |
		flagIf(r.Whole, isWhole) |
		flagIf(r.Dropped, isDropped) |
		flagIf(r.rebuildable, isRebuildable) |
		flagIf(r.superseded, isSuperseded)
}

func flagIf(set bool, flag uint64) uint64 {
	if set {
		return flag
	}
	return 0
}
