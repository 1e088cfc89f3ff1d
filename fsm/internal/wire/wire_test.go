package wire

import (
	"encoding/binary"
	"errors"
	"testing"
)

// TestDecoder_Truncated ensures that the parts are read back as they were written, and that a missing byte is an error.
func TestDecoder_Truncated(t *testing.T) {
	encoded := binary.AppendUvarint([]byte{7}, 300)
	encoded = AppendBytes(encoded, "text")
	for length := range len(encoded) + 1 {
		d := NewDecoder(encoded[:length])
		first := d.Byte()
		number := d.Uint()
		text := d.Bytes()
		if length < len(encoded) {
			if !errors.Is(d.Err(), ErrUnreadable) || text != nil {
				t.Errorf("%d bytes: got %q, %v", length, text, d.Err())
			}
		} else if d.Err() != nil || first != 7 || number != 300 || string(text) != "text" {
			t.Errorf("got %d, %d, %q, %v", first, number, text, d.Err())
		}
	}
}

// TestDecoder_JSON ensures that nothing in the JSON of a newer version is ignored.
func TestDecoder_JSON(t *testing.T) {
	for text, want := range map[string]error{
		`{"Known":1}`:         nil,
		`{"Known":1,"New":2}`: ErrUnreadable,
		`{"Known":1}{}`:       ErrUnreadable,
	} {
		d := NewDecoder(nil)
		d.JSON([]byte(text), &struct{ Known int }{})
		if !errors.Is(d.Err(), want) {
			t.Errorf("%s: got %v, want %v", text, d.Err(), want)
		}
	}
}
