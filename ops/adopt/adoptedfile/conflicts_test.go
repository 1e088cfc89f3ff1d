package adoptedfile

import (
	"slices"
	"testing"

	"postraft/dict"
)

// TestDecide_RulesInConflict ensures that only a repair ends the conflict of a pattern table, and that no other edit is merged twice.
func TestDecide_RulesInConflict(t *testing.T) {
	facts := Facts{
		MergeState: fullyMerged(tableOfLines([]byte("/gone/ 1\n/a/ 1\n/y/ 1\n/z/ 1\n"))),
		File:       tableOfLines([]byte("/a/ 1\n/y/ 1\n/z/ 1\n/new/ 1\n")),
		Table:      tableOfLines([]byte("/gone/ 2\n/a/ 1\n/y/ 1\n/z/ 1\n")),
		TableType:  dict.TypeRegexp,
	}
	facts.MergeState = Decide(facts).StateAfterMerge

	// Somebody deletes the merged rule, and two others. The first line of the table is then that of the text.
	facts.Table = tableOfLines([]byte("/a/ 1\n/gone/ 2\n"))
	second := Decide(facts)
	if !slices.Equal(second.Conflicts, []string{"/gone/"}) || second.Entries.Digest() != facts.Table.Digest() {
		t.Fatalf("a second run has the conflicts %q, and leaves %s", second.Conflicts, format(second.Entries))
	}
	conflict := second.ConflictValues(facts)[0]
	if conflict.InText != nil || *conflict.InTable != "2" {
		t.Errorf("the conflict is %+v", conflict)
	}

	facts.IsRepair = true
	facts.MergeState = Decide(facts).StateAfterMerge
	if conflicts := Decide(facts).Conflicts; len(conflicts) > 0 {
		t.Errorf("the repair has left the conflicts %q", conflicts)
	}
}
