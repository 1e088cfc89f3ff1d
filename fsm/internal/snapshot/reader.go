package snapshot

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
)

// ErrInvalid says that a snapshot is damaged or incomplete, or written by a newer version of the program.
var ErrInvalid = errors.New("invalid snapshot")

// ErrNewer accompanies ErrInvalid if a snapshot has an unknown version or field.
var ErrNewer = errors.New("written by a newer version")

// A Reader reads the parts of a snapshot, in the order in which they were written.
type Reader struct {
	in  *bufio.Reader
	at  int64        // position, for error messages
	buf bytes.Buffer // for a frame that exceeds the buffer of in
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
	if rest[0] > version {
		return nil, r.Invalid("%w: format version %d, but this program reads version %d", ErrNewer, rest[0], version)
	}
	if rest[0] < version {
		return nil, r.Invalid("there is no format version %d", rest[0])
	}
	return r, nil
}

// Invalid returns an ErrInvalid at the current position.
func (r *Reader) Invalid(format string, args ...any) error {
	return fmt.Errorf("%w: at byte %d: %w", ErrInvalid, r.at, fmt.Errorf(format, args...))
}

// End verifies that nothing follows.
func (r *Reader) End() error {
	_, err := r.in.ReadByte()
	if err == io.EOF {
		return nil
	}
	if err != nil {
		return err
	}
	return r.Invalid("trailing data")
}

// Rest returns all input that has not been read.
func (r *Reader) Rest() ([]byte, error) {
	return io.ReadAll(r.in)
}

// VerifyTables verifies the checksums and digests of the tables that the head lists, without keeping their entries.
func (r *Reader) VerifyTables(heads []TableHead) error {
	if err := r.checkHeads(heads); err != nil {
		return err
	}
	for _, head := range heads {
		for _, part := range head.parts() {
			if err := r.VerifyBlocks(part); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkHeads validates the names, types and settings of the tables.
func (r *Reader) checkHeads(heads []TableHead) error {
	seen := map[string]bool{}
	for _, head := range heads {
		if err := table.Check(head.Name, head.Type, head.Settings); err != nil {
			return r.Invalid("%v", err)
		}
		if seen[head.Name] {
			return r.Invalid("table %s occurs twice", head.Name)
		}
		seen[head.Name] = true
	}
	return nil
}

// Tables reads the tables that the head lists, and returns them by name.
func (r *Reader) Tables(heads []TableHead) (map[string]*table.Table, error) {
	if err := r.checkHeads(heads); err != nil {
		return nil, err
	}
	tables := map[string]*table.Table{}
	for _, head := range heads {
		t, err := r.table(head)
		if err != nil {
			return nil, err
		}
		tables[head.Name] = t
	}
	return tables, nil
}

func (r *Reader) table(head TableHead) (*table.Table, error) {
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
		table.ContinueWriteOrder(t, nil)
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
	if err := r.readBlocks(head, entries); err != nil {
		return nil, err
	}
	return entries, nil
}

// VerifyBlocks is like Blocks, but keeps no entries.
func (r *Reader) VerifyBlocks(head BlocksHead) error {
	return r.readBlocks(head, &packed.Tally{})
}

// A blockSink is a packed.Assembler or a packed.Tally.
type blockSink interface {
	Append(block []byte) error
	Len() int
	Digest() packed.Digest
}

func (r *Reader) readBlocks(head BlocksHead, entries blockSink) error {
	for entries.Len() < head.Count {
		block, err := r.frame(numberLen)
		if err != nil {
			return err
		}
		if err := entries.Append(block); err != nil {
			return r.Invalid("%v", err)
		}
	}
	if entries.Len() != head.Count || entries.Digest() != head.Digest {
		return r.Invalid("the entries do not match their digest")
	}
	return nil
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
	startSum := crc32.Checksum(start, castagnoli)
	length := int64(binary.LittleEndian.Uint32(start))
	rest, err := r.next(length + numberLen)
	if err != nil {
		return nil, err
	}
	if crc32.Update(startSum, castagnoli, rest[:length]) != binary.LittleEndian.Uint32(rest[length:]) {
		return nil, r.Invalid("checksum mismatch")
	}
	return rest[:length], nil
}

// next returns the next n bytes. They are valid until the next call.
func (r *Reader) next(n int64) ([]byte, error) {
	data, err := r.take(n)
	r.at += int64(len(data))
	if err == io.EOF {
		err = r.Invalid("truncated")
	}
	return data, err
}

// take consumes up to n bytes of the input. It copies them only if they do not fit into the input's buffer.
func (r *Reader) take(n int64) ([]byte, error) {
	if n <= bufferSize {
		data, err := r.in.Peek(int(n))
		r.in.Discard(len(data)) // This cannot fail for buffered bytes.
		return data, err
	}
	r.buf.Reset()
	_, err := io.CopyN(&r.buf, r.in, n)
	return r.buf.Bytes(), err
}
