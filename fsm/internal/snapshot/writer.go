package snapshot

import (
	"bufio"
	"encoding/binary"
	"hash/crc32"
	"io"

	"postraft/fsm/internal/wire"
)

const (
	magic   = "postraft snapshot\n"
	version = 1

	bufferSize = 64 << 10
	numberLen  = 4 // of the length and of the checksum of a frame
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// frameSum returns the checksum of a frame. start is all that precedes the payload.
func frameSum(start, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(start, castagnoli), castagnoli, payload)
}

// An Appendix passes what follows the JSON of the head to emit, in parts that are valid during the call. It is called twice, and must
// emit the same bytes both times.
type Appendix func(emit func(part []byte))

// Write writes a whole snapshot. It needs little memory, whatever the size of the appendix and the body. appendix may be nil.
// After an error, which may be ErrCorruptMemory, the caller must discard the output.
func Write(out io.Writer, head any, appendix Appendix, body *Body) error {
	if appendix == nil {
		appendix = func(func([]byte)) {}
	}
	w := NewWriter(out)
	w.head(wire.JSON(head), appendix)
	if err := body.Emit(w.block); err != nil {
		return err
	}
	return w.Flush()
}

// A Writer writes the frames of a snapshot. After an error it discards everything, and Flush returns that error.
type Writer struct {
	out    *bufio.Writer
	number [numberLen]byte // spares each frame two allocations
}

// NewWriter starts a snapshot.
func NewWriter(out io.Writer) *Writer {
	w := &Writer{out: bufio.NewWriterSize(out, bufferSize)}
	w.out.WriteString(magic)
	w.out.WriteByte(version)
	return w
}

// Flush ends the snapshot.
func (w *Writer) Flush() error { return w.out.Flush() }

func encodeLength(length int) []byte {
	return binary.LittleEndian.AppendUint32(nil, uint32(length))
}

// block writes a frame of format 1.
func (w *Writer) block(payload []byte) error {
	return w.frame(binary.LittleEndian.AppendUint32(w.number[:0], uint32(len(payload))), payload)
}

func (w *Writer) frame(start, payload []byte) error {
	w.out.Write(start)
	w.out.Write(payload)
	_, err := w.out.Write(binary.LittleEndian.AppendUint32(w.number[:0], frameSum(start, payload)))
	return err
}

// head writes the first frame. It encodes the appendix twice, first for its length, so that it is never in memory as a whole.
func (w *Writer) head(inJSON []byte, appendix Appendix) {
	length := len(inJSON)
	appendix(func(part []byte) { length += len(part) })
	sum := uint32(0)
	write := func(part []byte) {
		w.out.Write(part)
		sum = crc32.Update(sum, castagnoli, part)
	}
	write(encodeLength(length))
	write(inJSON)
	appendix(write)
	w.out.Write(binary.LittleEndian.AppendUint32(nil, sum))
}
