package migration

import (
	"reflect"
	"testing"
)

// TestRecord_OriginalInAnyParameter ensures that a revert restores the latest known original of the right table.
func TestRecord_OriginalInAnyParameter(t *testing.T) {
	record := ParseRecord([]byte("a hash:/old=t\na hash:/new=t\nb hash:/b=t\nb hash:/u=u\n" + `uses "c" "t"`))
	for parameter, want := range map[string]string{"a": "hash:/new", "b": "hash:/b", "c": "hash:/b", "d": "hash:/b"} {
		if got := record.OriginalInAnyParameter(parameter, "t"); got != want {
			t.Errorf("%s: got %q, want %q", parameter, got, want)
		}
	}
}

// TestRecord_UsedTables ensures that a table is in use through a replacement or an alias, until that is undone.
func TestRecord_UsedTables(t *testing.T) {
	record := ParseRecord([]byte(migratedRecord))
	for table, want := range map[string]bool{"virtual": true, "people": true, "own": false, "other": false} {
		if got := record.UsedTables()[table]; got != want {
			t.Errorf("%s: got %v", table, got)
		}
	}
	record.MarkActive("transport_maps", "own")
	want := Replacement{Parameter: "transport_maps", Original: "hash:/own", RaftTable: "own"}
	if got := record.Replacements[len(record.Replacements)-1]; got != want {
		t.Errorf("after a second migration: got %+v, want %+v", got, want)
	}
}

// TestRecord_KeepsAdditions ensures that the file keeps what a revert has to remove.
func TestRecord_KeepsAdditions(t *testing.T) {
	want := ParseRecord(nil)
	want.Fallbacks["mysql:/q"] = "copy"
	want.Prefixes = []Prefix{{Parameter: "relay_domains", Table: "mysql:/q"}}
	want.ExplicitDefaults = []string{"alias_maps", "relay_domains"}
	want.AddedServices = []string{"proxywrite"}
	if got := ParseRecord(want.Bytes()); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
