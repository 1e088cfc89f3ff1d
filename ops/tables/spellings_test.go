package tables_test

import (
	"fmt"
	"slices"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/tables"
)

// TestReplace_SpellingsInLargeTable ensures that a replacement, which skips most of a large table, still finds each entry that names the
// recipient only by another spelling.
func TestReplace_SpellingsInLargeTable(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const size = 20_000
		node := on(newCluster(t, 1).Leader())
		importAliases(t, node, "t", size, "boss")
		execute(t, node, writeOp("team@example.com", "erin@example.com", tables.Details{}))

		spellings := tables.Spellings{}
		var want []string
		// These are both ends of the table, both sides of a change in the keys' prefix, and an ordinary place.
		for _, position := range []int{0, 999, 1000, 12_345, size - 1} {
			key := fmt.Sprintf("list%07d@example.com", position)
			spellings.Add("t", key, "boss")
			want = append(want, key)
		}
		want = append(want, "team@example.com")

		result := execute(t, node, &tables.ReplaceRecipient{
			Request:           tables.Replacement{Old: "erin@example.com", New: "frank@example.com"},
			SkipReason:        skipNone,
			Spellings:         spellings,
			ReplacesSpellings: true,
		})
		var changed []string
		for _, change := range result.Replaced.Changes {
			changed = append(changed, change.Key)
		}
		if !slices.Equal(changed, want) {
			t.Errorf("the changed keys are %q, want %q", changed, want)
		}
	})
}
