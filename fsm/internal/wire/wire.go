// Package wire has the parts from which log entries and snapshots are built: unsigned varints, bytes that follow their length, and
// JSON. It does not know what they mean.
package wire

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
)

// ErrUnreadable says that a log entry is damaged, or written by a newer version of the program.
var ErrUnreadable = errors.New("unreadable log entry")

// AppendBytes appends the length of b and then b.
func AppendBytes[T []byte | string](dst []byte, b T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// JSON encodes a value whose type cannot make json.Marshal fail.
func JSON(v any) []byte {
	encoded, _ := json.Marshal(v)
	return encoded
}

// A Decoder takes one part after the other from a log entry. After an error all parts are empty, so a caller checks Err only once.
type Decoder struct {
	rest []byte
	err  error
}

// NewDecoder returns a Decoder whose results share memory with encoded.
func NewDecoder(encoded []byte) *Decoder {
	return &Decoder{rest: encoded}
}

// Err returns the first error, which is an ErrUnreadable, or nil.
func (d *Decoder) Err() error { return d.err }

// Len returns how many bytes are left.
func (d *Decoder) Len() int { return len(d.rest) }

// Fail ends the decoding with an error, unless there is an earlier one.
func (d *Decoder) Fail(format string, args ...any) {
	if d.err == nil {
		d.err = fmt.Errorf("%w: %s", ErrUnreadable, fmt.Sprintf(format, args...))
	}
	d.rest = nil
}

// Take returns the next n bytes.
func (d *Decoder) Take(n uint64) []byte {
	if n > uint64(len(d.rest)) {
		d.Fail("it is truncated")
		return nil
	}
	part := d.rest[:n:n]
	d.rest = d.rest[n:]
	return part
}

// Byte returns the next byte.
func (d *Decoder) Byte() byte {
	if b := d.Take(1); b != nil {
		return b[0]
	}
	return 0
}

// Uint returns the next unsigned varint.
func (d *Decoder) Uint() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.Fail("it is truncated")
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

// Bytes is the inverse of AppendBytes.
func (d *Decoder) Bytes() []byte { return d.Take(d.Uint()) }

// JSON decodes a part into a value. It fails at a field that the value does not have, because a newer node acts on that field.
func (d *Decoder) JSON(encoded []byte, into any) {
	in := json.NewDecoder(bytes.NewReader(encoded))
	in.DisallowUnknownFields()
	if err := in.Decode(into); err != nil {
		d.Fail("%v: written by a newer version?", err)
	} else if in.InputOffset() != int64(len(encoded)) {
		d.Fail("trailing data after the JSON")
	}
}
