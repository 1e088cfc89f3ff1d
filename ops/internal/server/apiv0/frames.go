package apiv0

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"io"
	"iter"
	"slices"
	"strconv"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
)

// This API sends tables as a stream of frames. A frame is one byte for its kind, followed by its fields. Each field
// is its length as an unsigned varint, followed by its bytes. The comments list the fields of each kind.
const (
	frameEntry   = 'e' // key, value
	frameAdded   = '+' // key, new value
	frameChanged = '~' // key, old value, new value
	frameRemoved = '-' // key, old value
	frameEnd     = '.' // the number of preceding frames, in decimal
	frameError   = '!' // an errorReply as JSON; ends the stream instead of frameEnd
)

const frameBufferSize = 64 << 10

var errTruncated = api.Errorf(api.Retry, "read entry stream: truncated")

// writeFrames writes changes as a complete stream. addedKind is the kind of frame for a key without an old value:
// frameEntry in a listing, frameAdded in a diff. It stops silently if the client disconnects.
func writeFrames(w io.Writer, addedKind byte, changes iter.Seq[fsm.Change]) {
	out := bufio.NewWriterSize(w, frameBufferSize)
	count := 0
	for change := range changes {
		var err error
		switch {
		case change.Old == nil:
			err = writeFrame(out, addedKind, change.Key, change.New)
		case change.New == nil:
			err = writeFrame(out, frameRemoved, change.Key, change.Old)
		default:
			err = writeFrame(out, frameChanged, change.Key, change.Old, change.New)
		}
		if err != nil {
			return
		}
		count++
	}
	writeFrame(out, frameEnd, []byte(strconv.Itoa(count)))
	out.Flush()
}

func writeFrame(out *bufio.Writer, kind byte, fields ...[]byte) error {
	frame := append(out.AvailableBuffer(), kind)
	for _, field := range fields {
		frame = binary.AppendUvarint(frame, uint64(len(field)))
		frame = append(frame, field...)
	}
	_, err := out.Write(frame)
	return err
}

// readFrames reads a stream of frameEntry frames into a table. It fails unless the stream is complete.
func readFrames(r io.Reader) (*packed.Table, error) {
	in := bufio.NewReaderSize(r, frameBufferSize)
	var readErr error
	entries, err := packed.Build(func(yield func(key, value []byte) bool) {
		readErr = readEntries(in, yield)
	})
	if err != nil {
		return nil, api.Errorf(api.BadData, "read entry stream: %v", err)
	}
	if readErr != nil {
		return nil, readErr
	}
	return entries, nil
}

// readEntries passes each entry to yield, until the stream ends or yield returns false. The slices are reused.
func readEntries(in *bufio.Reader, yield func(key, value []byte) bool) error {
	var key, value []byte
	for count := 0; ; count++ {
		kind, err := in.ReadByte()
		if err != nil {
			return errTruncated
		}
		if kind != frameEntry {
			return readLastFrame(in, kind, count)
		}

		key, err = readField(in, key)
		if err != nil {
			return err
		}
		value, err = readField(in, value)
		if err != nil {
			return err
		}
		if err := dict.CheckEntry(key, value); err != nil {
			return err
		}
		if !yield(key, value) {
			return nil
		}
	}
}

// readLastFrame reads the rest of the frame that follows count entries. It returns nil only for a correct frameEnd.
func readLastFrame(in *bufio.Reader, kind byte, count int) error {
	if kind != frameEnd && kind != frameError {
		return api.Errorf(api.BadData, "read entry stream: frame %d is of the kind %q, entries were expected", count, kind)
	}
	field, err := readField(in, nil)
	if err != nil {
		return err
	}

	if kind == frameError {
		var reported errorReply
		if err := json.Unmarshal(field, &reported); err != nil || reported.Kind == "" {
			return api.Errorf(api.BadData, "read entry stream: bad error frame")
		}
		return &api.Error{Kind: reported.Kind, Text: reported.Text, Next: reported.Next}
	}
	if string(field) != strconv.Itoa(count) {
		return api.Errorf(api.BadData, "read entry stream: %d frames arrived, %.20q were sent", count, field)
	}
	return nil
}

// readField reads one field of a frame, reusing the memory of buffer.
func readField(in *bufio.Reader, buffer []byte) ([]byte, error) {
	length, err := binary.ReadUvarint(in)
	if length > dict.MaxValueLen {
		return nil, api.Errorf(api.BadData, "read entry stream: a field of %d bytes is too long", length)
	}
	if err != nil {
		return nil, errTruncated
	}
	field := slices.Grow(buffer[:0], int(length))[:length]
	if _, err := io.ReadFull(in, field); err != nil {
		return nil, errTruncated
	}
	return field, nil
}
