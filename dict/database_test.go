package dict

import (
	"encoding/binary"
	"strings"
	"testing"
)

// TestDatabaseTypes ensures that the properties select the right types, in the order of preference.
func TestDatabaseTypes(t *testing.T) {
	for name, test := range map[string]struct {
		got  []string
		want string
	}{
		"all":              {got: DatabaseTypes(), want: "lmdb hash btree cdb dbm sdbm"},
		"single file":      {got: SingleFileDatabaseTypes(), want: "lmdb hash btree cdb"},
		"Berkeley DB":      {got: BerkeleyDBTypes(), want: "hash btree"},
		"redirect targets": {got: RedirectTargetTypes(), want: "lmdb cdb"},
		"suffixes":         {got: DatabaseSuffixes(DatabaseTypes()), want: ".lmdb .db .cdb .pag"},
	} {
		if got := strings.Join(test.got, " "); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// TestRecognizeDatabase ensures that each magic number lies within DatabaseHeadSize, and is found in both byte orders.
func TestRecognizeDatabase(t *testing.T) {
	for _, typ := range databaseTypes {
		want := typ.Name
		if typ.magic == 0 {
			want = ""
		}
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			head := make([]byte, DatabaseHeadSize)
			order.PutUint32(head[typ.magicOffset:], typ.magic)
			if got := RecognizeDatabase(head); got != want {
				t.Errorf("%s in %v: got %q, want %q", typ.Name, order, got, want)
			}
			if got := RecognizeDatabase(head[:typ.magicOffset+1]); got != "" {
				t.Errorf("a truncated %s file in %v: got %q, want no type", typ.Name, order, got)
			}
		}
	}
}
