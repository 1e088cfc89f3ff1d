package fsm

import (
	"bytes"
	"errors"
	"iter"
	"slices"
	"testing"
)

// TestReadChanges_Count ensures that a stream that lost frames in the middle is not taken for a whole one.
func TestReadChanges_Count(t *testing.T) {
	for in, want := range map[string]bool{
		"\x00\x00":                      true,
		"\x02k\x00\x02v\x00\x01":        true,
		"\x02k\x00\x02v\x00\x02":        false,
		"\x02k\x00\x02v":                false,
		"":                              false,
		"\x00":                          false,
		"\x02":                          false,
		"\xff\xff\xff\xff\x7f":          false,
		"\x02k\x00\xff\xff\xff\xff\x7f": false,
		"\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01k": false,
	} {
		err := ReadChanges(bytes.NewReader([]byte(in)), func(Change) error { return nil })
		if (err == nil) != want {
			t.Errorf("%q: %v, want whole = %v", in, err, want)
		}
	}
}

// FuzzReadChanges ensures that no input breaks the reader, and that what it accepts it writes again alike.
func FuzzReadChanges(f *testing.F) {
	f.Add([]byte("\x02k\x00\x02v\x00\x01"))
	f.Add([]byte("\x01\x02v\x01\x02l\x02v\x00\x00\x02"))
	read := func(in []byte) (list []Change, err error) {
		return list, errors.Join(ReadChanges(bytes.NewReader(in), func(c Change) error {
			list = append(list, Change{Key: bytes.Clone(c.Key), Old: bytes.Clone(c.Old), New: bytes.Clone(c.New)})
			return nil
		}))
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		list, err := read(in)
		if err != nil {
			return
		}
		var again bytes.Buffer
		WriteChanges(&again, iter.Seq[Change](slices.Values(list)))
		same := func(a, b Change) bool {
			return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Old, b.Old) && bytes.Equal(a.New, b.New) &&
				(a.Old == nil) == (b.Old == nil) && (a.New == nil) == (b.New == nil)
		}
		if second, err := read(again.Bytes()); err != nil || !slices.EqualFunc(list, second, same) {
			t.Errorf("%+v became %+v, %v", list, second, err)
		}
	})
}
