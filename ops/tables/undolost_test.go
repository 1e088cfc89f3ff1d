package tables_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/tables"
)

// describeLost returns a text such as "a=1" for each lost value, and "a~1" for a temporary one.
func describeLost(undone tables.Undone) []string {
	var texts []string
	for _, lost := range undone.Lost {
		separator := "="
		if !lost.Expires.IsZero() {
			separator = "~"
		}
		texts = append(texts, fmt.Sprint(lost.Key, separator, lost.Value))
	}
	return texts
}

// TestUndo_LostValues ensures that the undo reports the previous value of a kept key, unless there was none or the key has it again.
func TestUndo_LostValues(t *testing.T) {
	tests := map[string]struct {
		saved, lost, later string
		want               []string
	}{
		"overwritten": {saved: "import hash a 1", lost: "put a 2", later: "put a 3", want: []string{"a=2"}},
		"deleted":     {saved: "import hash a 1", lost: "put b 2", later: "put b 3", want: []string{"b=2"}},
		"put again":   {saved: "import hash a 1", lost: "put a 2", later: "put a 2"},
		"new key":     {saved: "import hash a 1,b 1", lost: "import hash b 2", later: "put a 3"},
		"network": {
			saved: "import cidr 10.0.0.1 OK",
			lost:  "import cidr 10.0.0.1 REJECT",
			later: "put 10.0.0.1 DUNNO",
			want:  []string{"10.0.0.1=REJECT"},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newRestoreSite(t)
				s.changeTableT(test.saved)
				s.save()
				s.changeTableT(test.lost)
				undo := &tables.UndoChange{Index: s.restore().Index, KeepModified: true, Guard: allowAll()}
				s.changeTableT(test.later)
				if got := describeLost(execute(t, s.Node, undo).Undone); !slices.Equal(got, test.want) {
					t.Errorf("got %q, want %q", got, test.want)
				}
			})
		})
	}
}

// TestUndo_LostTemporaryValue ensures that a forward which the restore has ended is reported, and not the value that a later put replaces.
func TestUndo_LostTemporaryValue(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.changeTableT("import hash a 1")
		s.save()
		temporary := tables.Details{Expires: time.Now().Add(time.Hour).Truncate(time.Second)}
		execute(t, s.Node, &tables.WriteEntry{Table: "t", Key: []byte("a"), Value: []byte("cover"), Details: temporary})
		undo := &tables.UndoChange{Index: s.restore().Index, KeepModified: true, Guard: allowAll()}
		s.changeTableT("put a 2")
		if got := describeLost(execute(t, s.Node, undo).Undone); !slices.Equal(got, []string{"a~cover"}) {
			t.Errorf("got %q", got)
		}
	})
}

// TestUndo_LostRuleOfImport ensures that the undo of an import reports the previous rule of a network that was modified again.
func TestUndo_LostRuleOfImport(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.changeTableT("import cidr 10.0.0.1 REJECT,10.0.0.2 REJECT; import cidr 10.0.0.1 OK,10.0.0.2 OK")
		undo := &tables.UndoChange{Index: currentTable(s.Node).Version, KeepModified: true, Guard: allowAll()}
		s.changeTableT("put 10.0.0.1 DUNNO")
		if got := describeLost(execute(t, s.Node, undo).Undone); !slices.Equal(got, []string{"10.0.0.1=REJECT"}) {
			t.Errorf("got %q", got)
		}
	})
}
