package console

import (
	"cmp"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
)

// TestIsUndoable ensures that the console offers no undo for the kinds of change that it cannot revert, or that have changed nothing.
func TestIsUndoable(t *testing.T) {
	key := []byte("ann@example.com")
	item := dict.PlainItem([]byte("bob@example.com"))
	temporary := item.PutTemporary([]byte("eve@example.com"), time.Unix(100, 0))
	added := fsm.NewChange(key, dict.Item{}, item)
	unchanged := fsm.NewChange(key, item, item)
	previous := &fsm.Table{}

	for name, test := range map[string]struct {
		records   []fsm.Record
		tableType string // empty means dict.TypeHash
		want      bool
	}{
		"a new entry":                      {records: []fsm.Record{{Change: added}}, want: true},
		"an unchanged entry":               {records: []fsm.Record{{Change: unchanged}}},
		"an unchanged entry and a new one": {records: []fsm.Record{{Change: unchanged}, {Change: added}}, want: true},
		"an expiry": {
			records: []fsm.Record{{Origin: fsm.Origin{Way: fsm.WayExpiry}, Change: fsm.NewChange(key, temporary, item)}},
		},
		"a replaced table":       {records: []fsm.Record{{Whole: true, Before: previous}}, want: true},
		"a new table":            {records: []fsm.Record{{Whole: true}}},
		"a renamed table":        {records: []fsm.Record{{Origin: fsm.Origin{Way: fsm.WayRename}, Whole: true, Before: previous}}},
		"one entry of an import": {records: []fsm.Record{{Whole: true, Change: added}}, want: true},
		"one rule of an import":  {records: []fsm.Record{{Whole: true, Change: added}}, tableType: dict.TypeCIDR},
	} {
		var records []fsm.TableRecord
		for _, record := range test.records {
			records = append(records, record.In("t"))
		}
		if got := isUndoable(records, cmp.Or(test.tableType, dict.TypeHash)); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
