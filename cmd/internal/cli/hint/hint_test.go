package hint

import (
	"strings"
	"testing"
)

// TestResembles ensures that typos and abbreviations are recognized, and other words are not.
func TestResembles(t *testing.T) {
	for typed, want := range map[string]bool{
		"lsit": true, "lst": true, "lists": true, "lost": true, "LIST": true, "lis": true,
		"": false, "l": false, "test": false, "listing": false,
	} {
		if got := Resembles(typed, "list"); got != want {
			t.Errorf("Resembles(%q, list) = %t", typed, got)
		}
	}
}

// TestForBinaryFile ensures that a database is recognized by its content, and that text passes under any name.
func TestForBinaryFile(t *testing.T) {
	zeros := strings.Repeat("\x00", 12)
	for head, want := range map[string]string{
		zeros + "\x61\x15\x06\x00":                 "hash:virtual",
		zeros + "\x00\x05\x31\x62":                 "btree:virtual",
		zeros + "\x00\x00\x00\x00\xde\xc0\xef\xbe": "lmdb:virtual",
		zeros:                 "cdb:virtual",
		"\x1f\x8b\x08":        "gunzip",
		"SQLite format 3\x00": "source check",
	} {
		if got := ForBinaryFile("virtual.cdb", []byte(head)); !strings.Contains(got, want) {
			t.Errorf("the hint for %q lacks %q: %s", head, want, got)
		}
	}
	for _, name := range []string{"virtual.db", "virtual.cdb"} {
		if got := ForBinaryFile(name, []byte("info@example.com ann@example.com\n")); got != "" {
			t.Errorf("text in %s is refused: %s", name, got)
		}
	}
}
