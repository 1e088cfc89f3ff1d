package fsm

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm/packed"
)

// A decodedHistory is the history of a snapshot, before it is compared with the snapshot's tables.
type decodedHistory struct {
	present       bool // the snapshot has a history, readable or not
	completeSince uint64
	tables        []*decodedTable
	err           error // why the history after these tables is unreadable
}

// A decodedTable is the history of one table in a snapshot.
type decodedTable struct {
	tableHistory
	renames map[uint64]packed.Digest // by index: the digest that the previous version of each rename must get
	err     error                    // why the records cannot be used
}

// restore replaces all changes by those in the snapshot of s. It discards and reports what it cannot use, because the tables
// are right without their history, and refusing the snapshot would keep the node from serving them.
func (h *History) restore(decoded decodedHistory, s *State) {
	var losses []HistoryLoss
	tables := map[string]*tableHistory{}
	completeSince := decoded.completeSince
	for _, t := range decoded.tables {
		switch {
		case t.err != nil:
			losses = append(losses, HistoryLoss{Table: t.name, Reason: "its records are invalid: " + t.err.Error()})
			completeSince = s.Index
		case len(t.records) == 0: // Earlier releases wrote this after an import that changed nothing.
			completeSince = max(completeSince, t.completeSince)
		default:
			err := t.rebuildRenames(s.tables[t.name])
			if err != nil {
				losses = append(losses, HistoryLoss{Table: t.name, Reason: err.Error()})
				t.distrust(s.Index)
			}
			if len(t.records) > 0 {
				tables[t.name] = &t.tableHistory
			}
		}
	}
	if decoded.err != nil {
		losses = append(losses, HistoryLoss{Reason: decoded.err.Error()})
	}
	if decoded.err != nil || !decoded.present {
		completeSince = s.Index
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if !decoded.present && len(h.tables) > 0 {
		losses = append(losses, HistoryLoss{Reason: "it has no history, probably because version 1.0 wrote it"})
	}
	for _, loss := range losses {
		h.reportLossLocked(loss.Table, fmt.Sprintf("raft snapshot at index %d: %s", s.Index, loss.Reason))
	}
	h.tables = tables
	h.completeSince = completeSince
	h.recountLocked()
}

// rebuildRenames gives the previous version of each rename its entries. now is the table after all records.
func (t *decodedTable) rebuildRenames(now *Table) error {
	for i := len(t.records) - 1; i >= 0; i-- {
		r := &t.records[i]
		if !r.isRename() {
			continue
		}
		after := Undo(t.records[i+1:], now)
		if after == nil || after.Digest() != t.renames[r.Index] {
			return fmt.Errorf("the changes since its rename at index %d do not match the table", r.Index)
		}
		r.Before = newTable(after.Table, r.Before.Type, r.Before.Version, r.Before.Settings)
		r.Before.meta = after.meta
	}
	return nil
}

// distrust treats the records as having unknown gaps up to index. They can still be listed, and the stored versions restored.
func (t *tableHistory) distrust(index uint64) {
	t.completeSince = index
	t.records = slices.DeleteFunc(t.records, func(r Record) bool { return r.isRename() })
	for i := range t.records {
		t.records[i].rebuildable = false
		t.records[i].superseded = true
	}
}

// A historyReader decodes the format described at historyMagic. It reads a stream, because the previous versions in a history
// can be as large as the tables. After an error, all values are empty.
type historyReader struct {
	in    *bufio.Reader
	err   error // the first error
	buf   []byte
	names map[string]string // lets records share the names of nodes and tokens

	withItems bool // the history began with historyMagicWithItems
}

// decodeHistory reads the history of the snapshot at index, up to the end of in.
func decodeHistory(in io.Reader, index uint64) decodedHistory {
	d := &historyReader{in: bufio.NewReader(in), names: map[string]string{}}
	if d.atEnd() {
		return decodedHistory{}
	}
	decoded := decodedHistory{present: true}
	magic := string(d.take(uint64(len(historyMagic))))
	d.withItems = magic == historyMagicWithItems
	if magic != historyMagic && !d.withItems {
		decoded.err = errors.New("its history has an unknown format, probably that of a newer version")
		return decoded
	}
	decoded.completeSince = d.uint()
	name := ""
	for d.err == nil && !d.atEnd() {
		t := d.table(index)
		name = t.name
		if d.err == nil {
			decoded.tables = append(decoded.tables, t)
		}
	}
	if d.err != nil { // The format does not say where the next table begins.
		decoded.err = fmt.Errorf("its history is unreadable for table %.100q and all tables that sort after it: %w", name, d.err)
	}
	return decoded
}

// table reads the history of one table in the snapshot at index.
func (d *historyReader) table(index uint64) *decodedTable {
	t := &decodedTable{renames: map[uint64]packed.Digest{}}
	t.name = string(d.bytes())
	t.completeSince = d.uint()
	count := d.uint()
	previous := uint64(1)
	for ; count > 0 && d.err == nil; count-- {
		r := d.record(t)
		if r.Index < previous || r.Index > index {
			t.err = fmt.Errorf("index %d is out of order", r.Index)
		}
		previous = r.Index
		t.records = append(t.records, r)
	}
	return t
}

// record reads the next record of t.
func (d *historyReader) record(t *decodedTable) Record {
	var r Record
	flags := d.uint()
	r.Index = d.uint()
	seconds := d.uint()
	nanoseconds := d.uint()
	r.Time = time.Unix(int64(seconds), int64(nanoseconds))
	r.Way = Way(d.uint())
	r.Node = d.name()
	r.Token = d.name()
	r.Key = d.textIf(flags&hasKey != 0)
	r.Old = d.textIf(flags&hasOld != 0)
	r.New = d.textIf(flags&hasNew != 0)
	r.Together = uint32(flags >> togetherShift)
	r.Whole = flags&isWhole != 0
	r.Dropped = flags&isDropped != 0
	r.rebuildable = flags&isRebuildable != 0 || r.Index >= t.completeSince
	r.superseded = flags&isSuperseded != 0
	if flags&hasBefore != 0 {
		r.Before = d.version(t, r)
	}
	if d.withItems {
		d.items(t, &r)
	}
	return r
}

// items reads the end of a record in a history with items.
func (d *historyReader) items(t *decodedTable, r *Record) {
	encodedOld := d.textIf(true)
	encodedNew := d.textIf(true)
	if len(encodedOld) == 0 {
		return
	}
	before, oldErr := dict.DecodeItem(encodedOld)
	after, newErr := dict.DecodeItem(encodedNew)
	if err := errors.Join(oldErr, newErr); err != nil {
		t.err = fmt.Errorf("change %d: %w", r.Index, err)
		return
	}
	r.Change = NewChange(r.Key, before, after)
}

// version reads the previous version of the table in a record of t.
func (d *historyReader) version(t *decodedTable, r Record) *Table {
	var head tableHead
	err := json.Unmarshal(d.bytes(), &head)
	if err != nil {
		d.fail(err)
	}
	if r.Way == WayRename {
		t.renames[r.Index] = head.Entries.Digest
		return newTable(&packed.Table{}, head.Type, head.Version, head.Settings)
	}

	version := newTable(d.entries(head.Entries.Count), head.Type, head.Version, head.Settings)
	isIntact := version.Digest() == head.Entries.Digest
	if head.Metadata != nil {
		items := d.entries(head.Metadata.Count)
		version.meta, err = newMetadata(version, items)
		isIntact = isIntact && err == nil && items.Digest() == head.Metadata.Digest
	}
	if !isIntact {
		t.err = fmt.Errorf("version %d does not match its digest", head.Version)
	}
	return version
}

// entries reads blocks with count entries. It skips invalid blocks, so that the records after them can still be read, and
// leaves it to the digest to reveal them.
func (d *historyReader) entries(count int) *packed.Table {
	var entries packed.Assembler
	for count > 0 && d.err == nil {
		block := d.bytes()
		if len(block) < 2 {
			d.fail(packed.ErrCorrupt)
			break
		}
		count -= int(binary.LittleEndian.Uint16(block))
		_ = entries.Append(block)
	}
	return entries.Table()
}

func (d *historyReader) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

func (d *historyReader) atEnd() bool {
	_, err := d.in.Peek(1)
	return err != nil
}

func (d *historyReader) uint() uint64 {
	if d.err != nil {
		return 0
	}
	n, err := binary.ReadUvarint(d.in)
	if err != nil {
		d.fail(err)
		return 0
	}
	return n
}

// take returns the next n bytes. They are valid until the next call.
func (d *historyReader) take(n uint64) []byte {
	if n > packed.MaxBlock {
		d.fail(fmt.Errorf("a field of %d bytes is too long", n))
	}
	if d.err != nil {
		return nil
	}
	d.buf = slices.Grow(d.buf[:0], int(n))[:n]
	_, err := io.ReadFull(d.in, d.buf)
	if err != nil {
		d.fail(err)
		return nil
	}
	return d.buf
}

// bytes returns the next text. It is valid until the next call.
func (d *historyReader) bytes() []byte { return d.take(d.uint()) }

// textIf returns a copy of the next text if the record has it, and otherwise nil. An empty text is not nil.
func (d *historyReader) textIf(present bool) []byte {
	if !present {
		return nil
	}
	return append([]byte{}, d.bytes()...)
}

func (d *historyReader) name() string {
	text := d.bytes()
	name, known := d.names[string(text)]
	if !known {
		name = string(text)
		d.names[name] = name
	}
	return name
}
