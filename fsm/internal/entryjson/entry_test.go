package entryjson

import (
	"encoding/json"
	"testing"
	"time"

	"postraft/dict"
)

// TestEntry_Binary ensures that bytes that are not UTF-8 survive JSON, and that other text has no base64.
func TestEntry_Binary(t *testing.T) {
	encoded, err := json.Marshal(New([]byte("grüße"), []byte("\xffv")))
	if err != nil {
		t.Fatal(err)
	}
	var got Entry
	if err := json.Unmarshal(encoded, &got); err != nil {
		t.Fatal(err)
	}
	if got.Key != "grüße" || got.KeyBase64 != "" || string(ToBytes(got.Value, got.ValueBase64)) != "\xffv" {
		t.Errorf("got %+v", got)
	}
}

// TestFromItem ensures that a temporary value is shown with its expiry and the value that it hides.
func TestFromItem(t *testing.T) {
	item := dict.PlainItem([]byte("OK")).PutTemporary([]byte("REJECT"), time.Unix(9, 0)).WithNote("spam")
	want := Entry{
		Key:       "k",
		Value:     "REJECT",
		Note:      "spam",
		Expires:   item.Expires,
		Permanent: "OK",
	}
	if got := FromItem([]byte("k"), item); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
