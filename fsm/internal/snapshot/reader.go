package snapshot

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
)

// ErrInvalid says that a snapshot is damaged or incomplete, or written by a newer version of the program.
var ErrInvalid = errors.New("invalid snapshot")

// A Reader reads the parts of a snapshot, in the order in which they were written.
type Reader struct {
	in  *bufio.Reader
	at  int64 // position, for error messages
	buf bytes.Buffer
}

// NewReader reads what precedes the first frame.
func NewReader(in io.Reader) (*Reader, error) {
	r := &Reader{in: bufio.NewReaderSize(in, bufferSize)}
	start, err := r.next(int64(len(magic)) + 1)
	if err != nil {
		return nil, err
	}
	rest, ok := bytes.CutPrefix(start, []byte(magic))
	if !ok {
		return nil, r.Invalid("not a postraft snapshot")
	}
	if rest[0] != version {
		return nil, r.Invalid("format version %d, but this program reads version %d", rest[0], version)
	}
	return r, nil
}

// Invalid returns an ErrInvalid at the current position.
func (r *Reader) Invalid(format string, args ...any) error {
	return fmt.Errorf("%w: at byte %d: %s", ErrInvalid, r.at, fmt.Sprintf(format, args...))
}

// End verifies that nothing follows.
func (r *Reader) End() error {
	if _, err := r.in.ReadByte(); err != io.EOF {
		return r.Invalid("trailing data")
	}
	return nil
}

// Rest returns all input that has not been read.
func (r *Reader) Rest() ([]byte, error) {
	return io.ReadAll(r.in)
}

// SkipTables verifies the checksums of the tables that the head lists, without keeping their entries.
func (r *Reader) SkipTables(heads []TableHead) error {
	for _, head := range heads {
		for left := head.totalCount(); left > 0; {
			block, err := r.frame(numberLen)
			if err != nil {
				return err
			}
			if len(block) < blockCountLen {
				return r.Invalid("a block of %d bytes", len(block))
			}
			left -= int(binary.LittleEndian.Uint16(block))
		}
	}
	return nil
}

// Tables reads the tables that the head lists, and returns them by name.
func (r *Reader) Tables(heads []TableHead) (map[string]*table.Table, error) {
	tables := map[string]*table.Table{}
	for _, head := range heads {
		t, err := r.table(head)
		if err != nil {
			return nil, err
		}
		if tables[head.Name] != nil {
			return nil, r.Invalid("table %s occurs twice", head.Name)
		}
		tables[head.Name] = t
	}
	return tables, nil
}

func (r *Reader) table(head TableHead) (*table.Table, error) {
	if err := table.Check(head.Name, head.Type, head.Settings); err != nil {
		return nil, r.Invalid("%v", err)
	}
	entries, err := r.Blocks(head.Entries)
	if err != nil {
		return nil, err
	}
	t := table.New(entries.Table(), head.Type, head.Version, head.Settings)
	if head.Metadata != nil {
		items, err := r.Blocks(*head.Metadata)
		if err != nil {
			return nil, err
		}
		if err := table.LoadMetadata(t, items.Table()); err != nil {
			return nil, r.Invalid("table %s: %v", head.Name, err)
		}
	}
	if head.Base != nil {
		records, err := r.Blocks(*head.Base)
		if err != nil {
			return nil, err
		}
		for key, value := range records.Table().After(nil) {
			if err := table.CheckBaseRecord(key, value); err != nil {
				return nil, r.Invalid("table %s: %v", head.Name, err)
			}
		}
		t = table.WithBase(t, records.Table())
	}
	if head.Order == nil || !t.Settings.IsCache() {
		table.ContinueOrder(t, nil)
		return t, nil
	}
	numbers, err := r.Blocks(head.Order.Numbers)
	if err != nil {
		return nil, err
	}
	if err := table.LoadOrder(t, numbers.Table(), head.Order.Counters); err != nil {
		return nil, r.Invalid("table %s: %v", head.Name, err)
	}
	return t, nil
}

// Blocks reads the blocks that head stands for.
func (r *Reader) Blocks(head BlocksHead) (*packed.Assembler, error) {
	entries := &packed.Assembler{}
	for entries.Len() < head.Count {
		block, err := r.frame(numberLen)
		if err != nil {
			return nil, err
		}
		if err := entries.Append(block); err != nil {
			return nil, r.Invalid("%v", err)
		}
	}
	if entries.Len() != head.Count || entries.Digest() != head.Digest {
		return nil, r.Invalid("the entries do not match their digest")
	}
	return entries, nil
}

// NextKind returns the byte after the length of the next frame, or 0 if the input ends or fails. In format 0 that is the kind of the
// frame. In format 1, the first frame has "{" there.
func (r *Reader) NextKind() byte {
	start, err := r.in.Peek(numberLen + 1)
	if err != nil {
		return 0
	}
	return start[numberLen]
}

// FrameWithKind returns the payload of a frame of format 0. It is valid until the next call.
func (r *Reader) FrameWithKind() ([]byte, error) { return r.frame(numberLen + 1) }

// frame returns the payload of the next frame, which begins after startLen bytes. It is valid until the next call.
func (r *Reader) frame(startLen int64) ([]byte, error) {
	start, err := r.next(startLen)
	if err != nil {
		return nil, err
	}
	start = bytes.Clone(start)
	length := int64(binary.LittleEndian.Uint32(start))
	rest, err := r.next(length + numberLen)
	if err != nil {
		return nil, err
	}
	if frameSum(start, rest[:length]) != binary.LittleEndian.Uint32(rest[length:]) {
		return nil, r.Invalid("checksum mismatch")
	}
	return rest[:length], nil
}

// next returns the next n bytes. They are valid until the next call.
func (r *Reader) next(n int64) ([]byte, error) {
	r.buf.Reset()
	read, err := io.CopyN(&r.buf, r.in, n)
	r.at += read
	if err == io.EOF {
		err = r.Invalid("truncated")
	}
	return r.buf.Bytes(), err
}
