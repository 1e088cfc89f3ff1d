package dict_test

import (
	"errors"
	"testing"
	"time"

	"postraft/dict"
)

// layeredItem returns an item that has every field.
func layeredItem() dict.Item {
	return dict.Item{
		Permanent: dict.Layer{Value: []byte("OK"), Note: "customer", Rank: 1},
		Temporary: dict.Layer{Value: []byte("REJECT"), Note: "compromised", Rank: 2},
		Expires:   time.Date(2030, 1, 31, 18, 0, 0, 0, time.UTC),
	}
}

// TestItem_DueAtItsSecond ensures that a temporary value ends exactly at its expiry.
func TestItem_DueAtItsSecond(t *testing.T) {
	item := layeredItem()
	for offset, want := range map[time.Duration]string{-time.Nanosecond: "REJECT", 0: "OK", time.Second: "OK"} {
		got := item.At(item.Expires.Add(offset)).Current().Value
		if string(got) != want {
			t.Errorf("%v after the expiry: got %s, want %s", offset, got, want)
		}
	}
}

// TestItem_Writes ensures that each kind of write keeps the notes and layers that it does not concern.
func TestItem_Writes(t *testing.T) {
	both := layeredItem()
	temporary := dict.Item{Temporary: both.Temporary, Expires: both.Expires}
	value := []byte("HOLD")
	later := both.Expires.Add(time.Hour)

	tests := map[string]struct{ got, want dict.Item }{
		"a put ends the temporary value": {
			got:  both.Put(value),
			want: dict.Item{Permanent: dict.Layer{Value: value, Note: "customer", Rank: 1}},
		},
		"a put keeps the note of the only value": {
			got:  temporary.Put(value),
			want: dict.Item{Permanent: dict.Layer{Value: value, Note: "compromised", Rank: 2}},
		},
		"a delete removes both layers": {
			got:  both.Put(nil),
			want: dict.Item{},
		},
		"a temporary value inherits the current note": {
			got:  both.PutTemporary(value, later),
			want: dict.Item{Permanent: both.Permanent, Temporary: dict.Layer{Value: value, Note: "compromised"}, Expires: later},
		},
		"an import leaves the temporary value": {
			got:  both.WithPermanent(nil),
			want: temporary,
		},
	}
	for name, test := range tests {
		if !test.got.Equal(test.want) {
			t.Errorf("%s: got %+v, want %+v", name, test.got, test.want)
		}
	}
}

// TestDecodeItem_WholeEncodings ensures that an encoding yields its item, and is refused if a byte is missing or added.
func TestDecodeItem_WholeEncodings(t *testing.T) {
	encoded := layeredItem().Encode()
	item, err := dict.DecodeItem(encoded)
	if err != nil || !item.Equal(layeredItem()) {
		t.Errorf("got %+v, %v", item, err)
	}

	damaged := [][]byte{append(layeredItem().Encode(), 0), {4}}
	for length := range encoded {
		damaged = append(damaged, encoded[:length])
	}
	for _, text := range damaged {
		if _, err := dict.DecodeItem(text); !errors.Is(err, dict.ErrBadSource) {
			t.Errorf("DecodeItem(%q): %v", text, err)
		}
	}
}
