package history

import (
	"encoding/binary"
	"maps"
	"slices"

	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/wire"
)

// In raft's snapshots the history follows the JSON of the head, within the first frame. A snapshot may lack it. Numbers are varints, and a
// text has its length first:
//
//	magic  completeSince  table...
//	table:  name  completeSince  number of records  record...
//	record: flags  index  seconds  nanoseconds  way  node  token  [key]  [old]  [new]  [snapshot.TableHead in JSON  block...]
//
// The previous version of a rename has no blocks: the reader rebuilds it from the table and the later records.
//
// Each of Saved.FileDigests follows as a table without records, whose name is that of its table, a space and the digest. A release that does
// not know the digests skips such a table. A writer must never produce any other table without records, or a rename that cannot be rebuilt.
//
// A history with notes or temporary values begins with magicWithItems instead. Each record then ends with two more texts,
// the encoded old and new item, which are empty if both items are plain. The blocks of a previous version are followed by those of
// its metadata, if its snapshot.TableHead lists any.
const (
	magic          = "\nhistory 1\n"
	magicWithItems = "\nhistory 2\n"
)

// The flags of a record. A stored history may lack isRebuildable and isSuperseded where they would apply.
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

// Saved is the content of a History at one index, as a snapshot has it.
type Saved struct {
	// FileDigests has the digest of the last applied file, by table. It travels with the history, because nodes need not agree on it.
	FileDigests map[string]string

	completeSince uint64
	tables        []tableHistory // sorted by name
}

// Save returns the content of h. Later log entries do not change it.
func (h Recorder) Save() *Saved {
	h.mu.Lock()
	defer h.mu.Unlock()
	saved := &Saved{completeSince: h.completeSince}
	for _, name := range slices.Sorted(maps.Keys(h.tables)) {
		saved.tables = append(saved.tables, *h.tables[name])
	}
	return saved
}

// Encode is the snapshot.Appendix of the history.
func (s *Saved) Encode(emit func([]byte)) {
	e := &encoder{emit: emit, withItems: slices.ContainsFunc(s.tables, tableHistory.hasItems)}
	start := magic
	if e.withItems {
		start = magicWithItems
	}
	emit(binary.AppendUvarint([]byte(start), s.completeSince))
	for i := range s.tables {
		e.table(&s.tables[i])
	}
	for _, name := range slices.Sorted(maps.Keys(s.FileDigests)) {
		e.table(&tableHistory{name: name + " " + s.FileDigests[name]})
	}
}

func (t tableHistory) hasItems() bool {
	return slices.ContainsFunc(t.records, func(r Record) bool { return r.Items != nil || r.Before.HasMetadata() })
}

// An encoder writes the format described at magic, in small parts.
type encoder struct {
	emit      func([]byte)
	withItems bool   // the history began with magicWithItems
	buf       []byte // memory for the next part
}

func (e *encoder) write(part []byte) {
	e.emit(part)
	e.buf = part[:0]
}

func (e *encoder) table(t *tableHistory) {
	part := wire.AppendBytes(e.buf, t.name)
	part = binary.AppendUvarint(part, t.completeSince)
	part = binary.AppendUvarint(part, uint64(len(t.records)))
	e.write(part)
	for i := range t.records {
		r := &t.records[i]
		e.write(appendRecord(e.buf, r))
		if r.Before != nil {
			e.version(r)
		}
		if e.withItems {
			e.write(appendItems(e.buf, r.Items))
		}
	}
}

// version writes the previous version of the table in a record.
func (e *encoder) version(r *Record) {
	var body snapshot.Body
	head := body.AddTable("", r.Before)
	e.write(wire.AppendBytes(e.buf, wire.JSON(head)))
	if r.kind() == tableRenamedHere {
		return
	}
	for block := range body.Blocks() {
		e.write(wire.AppendBytes(e.buf, block))
	}
}

// appendRecord appends a record up to its new value.
func appendRecord(dst []byte, r *Record) []byte {
	dst = binary.AppendUvarint(dst, r.flags())
	dst = binary.AppendUvarint(dst, r.Index)
	dst = binary.AppendUvarint(dst, uint64(r.Time.Unix()))
	dst = binary.AppendUvarint(dst, uint64(r.Time.Nanosecond()))
	dst = binary.AppendUvarint(dst, uint64(r.Way))
	dst = wire.AppendBytes(dst, r.Node)
	dst = wire.AppendBytes(dst, EncodeAuthor(r.Origin))
	for _, text := range [][]byte{r.Key, r.Old, r.New} {
		if text != nil {
			dst = wire.AppendBytes(dst, text)
		}
	}
	return dst
}

// appendItems appends both items. c may be nil.
func appendItems(dst []byte, c *diff.ItemChange) []byte {
	if c == nil {
		return append(dst, 0, 0)
	}
	dst = wire.AppendBytes(dst, c.Old.Encode())
	return wire.AppendBytes(dst, c.New.Encode())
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
