package threeway

import (
	"fmt"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
)

const sampleNetwork = "10.0.0.0/8"

// importedTable returns a cidr table whose text gives sampleNetwork a result.
func importedTable(t *testing.T, result string) *fsm.Table {
	t.Helper()
	lines, err := packed.Build(pattern.Entries([]byte(sampleNetwork + " " + result + "\n")))
	if err != nil {
		t.Fatal(err)
	}
	return fsm.DraftTable(lines, dict.TypeCIDR, dict.Settings{})
}

// TestLaterChanges_ChangesOfKey ensures that both kinds of record are listed in their order, each with the imported rule of its time. An
// import is left out if it has not changed the key, or if its result is unknown.
func TestLaterChanges_ChangesOfKey(t *testing.T) {
	key := []byte(sampleNetwork)
	putRule := dict.Item{Permanent: dict.Layer{Value: []byte("OK"), Rank: 1}}
	rejecting := importedTable(t, "REJECT")
	deferring := importedTable(t, "DEFER")
	holding := importedTable(t, "HOLD")
	tablesAfter := map[uint64]*fsm.Table{4: deferring, 5: deferring}

	later, err := NewReader(nil).LaterChanges(History{
		Records: []fsm.Record{
			{Index: 1, Change: fsm.NewChange(key, dict.Item{}, putRule)},
			{Index: 2, Change: fsm.NewChange([]byte("192.0.2.1"), dict.Item{}, putRule)},
			{Index: 3, Change: fsm.NewChange(key, putRule, dict.Item{})},
			{Index: 4, Whole: true, Before: rejecting},
			{Index: 5, Whole: true, Before: deferring},
			{Index: 6, Whole: true, Before: deferring},
			{Index: 7, Change: fsm.NewChange(key, dict.Item{}, putRule)},
		},
		Current: holding,
		TableAt: func(index uint64) (*fsm.Table, bool) {
			table, isKnown := tablesAfter[index]
			return table, isKnown
		},
	})
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, change := range later.changesOfKey(key) {
		got = append(got, fmt.Sprintf("%s -> %s", change.before.Permanent.Value, change.after.Permanent.Value))
	}
	want := []string{"REJECT -> OK", "OK -> REJECT", "REJECT -> DEFER", "HOLD -> OK"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
