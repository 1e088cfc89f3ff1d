package commit

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// randomNotedTable returns a table in which each key may be missing, or have an empty or a long value, with or without a note.
func randomNotedTable(random *rand.Rand) *fsm.Table {
	editor := fsm.DraftTable(&packed.Table{}, dict.TypeHash, dict.Settings{}).EditSorted()
	for i := range 100 {
		if random.IntN(4) > 0 {
			layer := dict.Layer{Value: []byte(strings.Repeat("v", 100*random.IntN(3))), Note: "ab"[:random.IntN(3)]}
			editor.Set(fmt.Appendf(nil, "key%03d", i), dict.Item{Permanent: layer})
		}
	}
	return editor.Table()
}

// TestEncodedWrites_AllChanges ensures that the faster encoding of a whole difference sends exactly what the general one does.
func TestEncodedWrites_AllChanges(t *testing.T) {
	describe := func(table *Table) []string {
		var lines []string
		for change := range table.encodedWrites() {
			lines = append(lines, fmt.Sprintf("%s %#v %#v", change.Key, change.Value, change.Item))
		}
		return lines
	}
	random := rand.New(rand.NewPCG(1, 2))
	for round := range 20 {
		before := randomNotedTable(random)
		after := randomNotedTable(random)
		want := describe(&Table{Before: before, Writes: fsm.DiffItems(before, after)})
		got := describe(&Table{Before: before, After: after, WritesAllChanges: true})
		if len(want) == 0 || !slices.Equal(got, want) {
			t.Fatalf("round %d: got %q, want %q", round, got, want)
		}
	}
}
