package history

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
)

// Decoded is the history of a snapshot, before it is compared with the snapshot's tables. The zero value stands for a snapshot
// without one.
type Decoded struct {
	FileDigests map[string]string // see Saved

	present       bool // the snapshot has a history, readable or not
	completeSince uint64
	tables        []*decodedTable
	err           error // why the history after these tables is unreadable
}

type decodedTable struct {
	tableHistory
	renames map[uint64]packed.Digest // by index: the digest that the previous version of each rename must get
	err     error                    // why the records cannot be used
}

// A decoder decodes the format described at magic. It reads a stream, because the previous versions in a history
// can be as large as the tables. After an error, all values are empty.
type decoder struct {
	in    *bufio.Reader
	err   error // the first error
	buf   []byte
	names map[string]string // lets records share the names of nodes and tokens

	withItems bool // the history began with magicWithItems
}

// Decode reads the history of the snapshot at index, up to the end of in. Recorder.Restore reports what was unreadable.
func Decode(in io.Reader, index uint64) Decoded {
	d := &decoder{in: bufio.NewReader(in), names: map[string]string{}}
	if d.atEnd() {
		return Decoded{}
	}
	decoded := Decoded{present: true, FileDigests: map[string]string{}}
	start := string(d.take(uint64(len(magic))))
	d.withItems = start == magicWithItems
	if start != magic && !d.withItems {
		decoded.err = errors.New("its history has an unknown format, probably that of a newer version")
		return decoded
	}
	decoded.completeSince = d.uint()
	name := ""
	for d.err == nil && !d.atEnd() {
		t := d.table(index)
		name = t.name
		if d.err != nil {
			break
		}
		if tableName, digest, isDigest := strings.Cut(t.name, " "); isDigest && len(t.records) == 0 {
			decoded.FileDigests[tableName] = digest
		} else {
			decoded.tables = append(decoded.tables, t)
		}
	}
	if d.err != nil { // The format does not say where the next table begins.
		decoded.err = fmt.Errorf("its history is unreadable for table %.100q and all tables that sort after it: %w", name, d.err)
	}
	return decoded
}

// table reads the history of one table in the snapshot at index.
func (d *decoder) table(index uint64) *decodedTable {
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

func (d *decoder) record(t *decodedTable) Record {
	var r Record
	flags := d.uint()
	r.Index = d.uint()
	seconds := d.uint()
	nanoseconds := d.uint()
	r.Time = time.Unix(int64(seconds), int64(nanoseconds))
	r.Way = Way(d.uint())
	r.Node = d.name()
	r.Token, r.User = DecodeAuthor(d.name())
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
func (d *decoder) items(t *decodedTable, r *Record) {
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
	r.Change = diff.NewChange(r.Key, before, after)
}

// version reads the previous version of the table in a record of t.
func (d *decoder) version(t *decodedTable, r Record) *table.Table {
	var head snapshot.TableHead
	err := json.Unmarshal(d.bytes(), &head)
	if err != nil {
		d.fail(err)
	}
	if r.Way == WayRename {
		t.renames[r.Index] = head.Entries.Digest
		return table.New(&packed.Table{}, head.Type, head.Version, head.Settings)
	}

	version := table.New(d.entries(head.Entries.Count), head.Type, head.Version, head.Settings)
	isIntact := version.Digest() == head.Entries.Digest
	if head.Metadata != nil {
		items := d.entries(head.Metadata.Count)
		err = table.LoadMetadata(version, items)
		isIntact = isIntact && err == nil && items.Digest() == head.Metadata.Digest
	}
	if !isIntact {
		t.err = fmt.Errorf("version %d does not match its digest", head.Version)
	}
	return version
}

// entries reads blocks with count entries. It skips invalid blocks, so that the records after them can still be read, and
// leaves it to the digest to reveal them.
func (d *decoder) entries(count int) *packed.Table {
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

func (d *decoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

func (d *decoder) atEnd() bool {
	_, err := d.in.Peek(1)
	return err != nil
}

func (d *decoder) uint() uint64 {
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
func (d *decoder) take(n uint64) []byte {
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
func (d *decoder) bytes() []byte { return d.take(d.uint()) }

// textIf returns a copy of the next text if the record has it, and otherwise nil. An empty text is not nil.
func (d *decoder) textIf(present bool) []byte {
	if !present {
		return nil
	}
	return append([]byte{}, d.bytes()...)
}

func (d *decoder) name() string {
	text := d.bytes()
	name, known := d.names[string(text)]
	if !known {
		name = string(text)
		d.names[name] = name
	}
	return name
}
