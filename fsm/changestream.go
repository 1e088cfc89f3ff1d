package fsm

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"postraft/dict"
)

// StreamBufferSize is the size of the buffers for a stream of changes, in bytes.
const StreamBufferSize = 64 << 10

// WriteChanges writes a stream of changes. The agent's API sends whole tables and the differences between tables in this form.
//
// A change is a key, an old and a new value, each as its length plus 1 (an unsigned varint) and its bytes. The length 0 means
// that there is no such value. The stream ends with a 0 and the number of changes, as a varint. So a reader never takes half a
// table for a whole one.
func WriteChanges(to io.Writer, changes iter.Seq[Change]) error {
	out := bufio.NewWriterSize(to, StreamBufferSize)
	count := uint64(0)
	for c := range changes {
		b := append(binary.AppendUvarint(out.AvailableBuffer(), uint64(len(c.Key))+1), c.Key...)
		for _, value := range [...][]byte{c.Old, c.New} {
			if value == nil {
				b = append(b, 0)
			} else {
				b = append(binary.AppendUvarint(b, uint64(len(value))+1), value...)
			}
		}
		if _, err := out.Write(b); err != nil {
			return err
		}
		count++
	}
	out.Write(binary.AppendUvarint([]byte{0}, count))
	return out.Flush()
}

// Additions returns entries as changes that add them.
func Additions(entries iter.Seq2[[]byte, []byte]) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for key, value := range entries {
			if !yield(Change{Key: key, New: value}) {
				return
			}
		}
	}
}

// ReadChanges calls emit for each change until the end of a stream. The slices are valid only during the call. If
// from is a *bufio.Reader of at least StreamBufferSize, it is left at the end of the stream.
func ReadChanges(from io.Reader, emit func(Change) error) error {
	in := bufio.NewReaderSize(from, StreamBufferSize)
	parts := [...][]byte{{}, {}, {}} // memory for key, old and new value
	limits := [...]uint64{dict.MaxKeyLen, dict.MaxMetadataLen, dict.MaxValueLen}
	for count := uint64(0); ; count++ {
		var c Change
		for i, part := range [...]*[]byte{&c.Key, &c.Old, &c.New} {
			length, err := binary.ReadUvarint(in)
			switch {
			case err != nil:
				return streamError(err)
			case length > 0:
				if length-1 > limits[i] {
					return fmt.Errorf("%w: entry %d has a part of %d bytes, which is too long", dict.ErrBadSource, count, length-1)
				}
				parts[i] = slices.Grow(parts[i][:0], int(length)-1)[:length-1]
				if _, err := io.ReadFull(in, parts[i]); err != nil {
					return streamError(err)
				}
				*part = parts[i]
			case i == 0: // the end
				sent, err := binary.ReadUvarint(in)
				if err == nil && sent != count {
					return fmt.Errorf("%w: received %d entries, but %d were sent", dict.ErrBadSource, count, sent)
				}
				return streamError(err)
			}
		}
		if err := emit(c); err != nil {
			return err
		}
	}
}

// streamError returns the error of a failed read. A stream without its end is incomplete.
func streamError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the entry stream is truncated", dict.ErrRetry)
	}
	return err
}
